// The list of tubes.

import { $, drawRows, fill, setText } from "./page_draw.js";
import { drawGraph, past, periodOf, pointsOf } from "./page_graphs.js";
import { bindControl, go, linkTo } from "./page_links.js";
import { drawPages, rowsBefore } from "./page_pages.js";
import { view } from "./page_state.js";
import { number, size, time } from "./page_text.js";

export const TUBES_SHOWN = 50; // as in the overview

/** @param {number} matches */
export const describeMatches = (matches) => (matches ? "" : "No tube has that in its name.");

/** @param {Overview} overview */
function drawTubes({ tubes, matches }) {
  drawRows($("tube-rows"), "tube-row", tubes, (tube) => tube.name, (row, tube) => {
    fill(row, {
      name: tube.name,
      label: tube.label,
      ready: number(tube.due),
      reserved: number(tube.reserved),
      delayed: number(tube.scheduled),
      retrying: number(tube.retrying),
      failed: number(tube.failed + tube.failed_elsewhere),
      oldest: tube.due ? time(tube.oldest_ready_ms) : "–",
      bytes: tube.bytes ? size(tube.bytes) : "–",
    });
    Object.assign(row.querySelector("a"), { href: linkTo(tube.name), title: tube.name });
    row.setAttribute("aria-current", String(tube.name === view.tube));
    row.classList.toggle("bad", tube.diagnosis?.concern === "trouble");
    Object.assign(row.querySelector("small"), { className: tube.diagnosis?.concern ?? "", title: tube.facts });
    row.onclick = (event) => {
      if (event.ctrlKey || event.metaKey) return; // opens a tab
      event.preventDefault(); // the link may be older than the controls
      go(linkTo(tube.name));
    };
    drawGraph(row, pointsOf(past.history?.tubes.get(tube.name), (sample) => sample.tubes.get(tube.name)?.ready), number, "Ready");
  });
  setText($("trend"), `Ready, last ${periodOf(pointsOf(past.history?.total.due, () => 0))}`);
  setText($("tubes-note"), describeMatches(matches));
  drawPages("tube-pages", TUBES_SHOWN, matches, "tube", "tubes-page");
}

bindControl("filter", "tubes-page");
bindControl("sort", "tubes-page");

/** @type {View} */
export default {
  id: "tubes",
  isShown: () => !view.name,
  enter: () => view.tube || $("tube-rows").querySelector('[aria-current="true"]')?.querySelector("a").focus({ preventScroll: true }),
  query: () => ({ filter: view.filter.trim(), sort: view.sort, from: rowsBefore(TUBES_SHOWN, "tubes-page") }),
  draw: drawTubes,
};
