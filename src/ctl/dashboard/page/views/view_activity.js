// The throughput, failure rate, and waiting and running times of the busiest tubes.

import { $, drawRows, fill, setText } from "./page_draw.js";
import { bindControl, linkTo } from "./page_links.js";
import { drawPages, rowsBefore } from "./page_pages.js";
import { view } from "./page_state.js";
import { describeActivity } from "./page_text.js";
import { TUBES_SHOWN, describeMatches } from "./view_tubes.js";

bindControl("activity-filter", "page");

/** @type {View} */
export default {
  id: "activity",
  isShown: () => view.name === "activity",
  query: () => ({ filter: view["activity-filter"].trim(), sort: "runs", from: rowsBefore(TUBES_SHOWN) }),
  draw(overview) {
    drawRows($("activity-rows"), "activity-row", overview.tubes, (tube) => tube.name, (row, tube) => {
      fill(row, { name: tube.name, ...describeActivity(tube) });
      Object.assign(row.querySelector("a"), { href: linkTo(tube.name), title: tube.name });
    });
    setText($("activity-note"), describeMatches(overview.matches));
    drawPages("activity-pages", TUBES_SHOWN, overview.matches, "tube");
  },
};
