// The throughput, failure rate, and waiting and running times of the busiest tubes.

import { $, drawRows, fill, setText } from "./page_draw.js";
import { linkTo, onControl } from "./page_links.js";
import { view } from "./page_state.js";
import { describeActivity } from "./page_text.js";
import { describeMatches } from "./view_tubes.js";

$("activity-filter").oninput = onControl;

export default {
  id: "activity",
  isShown: () => view.name === "activity",
  query: () => ({ filter: $("activity-filter").value.trim(), sort: "runs" }),
  draw(overview) {
    drawRows($("activity-rows"), "activity-row", overview.tubes, (tube) => tube.name, (row, tube) => {
      fill(row, { name: tube.name, ...describeActivity(tube) });
      Object.assign(row.querySelector("a"), { href: linkTo(tube.name), title: tube.name });
    });
    setText($("activity-note"), describeMatches(overview));
  },
};
