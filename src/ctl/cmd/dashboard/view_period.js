// The period that selects the failed, retrying or finished jobs, in the browser's zone.

import { $, setText } from "./page_draw.js";
import { hasPeriod, linkTo, selectors } from "./page_links.js";
import { view } from "./page_state.js";
import { timeOfDay } from "./page_text.js";

const ENDS = ["since", "until"];

const linkWith = (period) => linkTo(view.tube, { view: view.name, ...selectors(), ...period });
const drawEnd = (end) => ($(end).value = view[end] && timeOfDay(view[end] * 1000).replace(" ", "T"));

for (const end of ENDS) {
  // A time that is half typed must not widen the selection.
  $(end).onchange = () => $(end).validity.valid && location.replace(linkWith({ [end]: $(end).value && new Date($(end).value) / 1000 }));
  $(end).onblur = () => $(end).validity.valid || drawEnd(end);
}

export default {
  id: "period",
  isShown: hasPeriod,
  enter() {
    setText($("period-title"), view.name === "finished" ? "Finished" : "Last failure");
    setText($("period-scope"), view.since || view.until ? "This period" : "");
    $("period-scope").href = linkWith({ since: "", until: "" });
    // Setting the same time again would interrupt typing.
    ENDS.filter((end) => String($(end).value && new Date($(end).value) / 1000) !== view[end] || !$(end).matches(":focus")).forEach(drawEnd);
  },
  draw() {},
};
