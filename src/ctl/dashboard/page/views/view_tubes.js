// The list of tubes.

import { $, drawRows, fill, setText } from "./page_draw.js";
import { drawGraph, past, periodOf, pointsOf } from "./page_graphs.js";
import { linkTo, onControl } from "./page_links.js";
import { view } from "./page_state.js";
import { number, size, time } from "./page_text.js";

export function describeMatches({ tubes, matches }) {
  if (!matches) return "No tube has that in its name.";
  return matches > tubes.length ? `${tubes.length} of ${number(matches)} tubes. Search for the others.` : "";
}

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
    row.setAttribute("aria-current", tube.name === view.tube);
    row.classList.toggle("bad", tube.diagnosis?.concern === "trouble");
    Object.assign(row.querySelector("small"), { className: tube.diagnosis?.concern ?? "", title: tube.facts });
    row.onclick = (event) => {
      if (event.ctrlKey || event.metaKey) return; // opens a tab
      event.preventDefault(); // the link may be older than the controls
      location.hash = linkTo(tube.name);
    };
    drawGraph(row, pointsOf(past.history?.tubes.get(tube.name), (sample) => sample.tubes.get(tube.name)?.ready), number, "Ready");
  });
  setText($("trend"), `Ready, last ${periodOf(pointsOf(past.history?.total.due, () => 0))}`);
  setText($("tubes-note"), describeMatches({ tubes, matches }));
}

$("filter").oninput = $("sort").onchange = onControl;

export default {
  id: "tubes",
  isShown: () => !view.name,
  enter: () => view.tube || document.querySelector('[aria-current="true"] a')?.focus({ preventScroll: true }),
  query: () => ({ filter: $("filter").value.trim(), sort: $("sort").value }),
  draw: drawTubes,
};
