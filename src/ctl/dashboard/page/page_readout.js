// Shows a graph's time and values under the pointer. In a graph that has the focus, the arrow keys move the cursor.

import { $, setText } from "./page_draw.js";

/** @type {Record<string, number>} */
const STEPS = { ArrowLeft: -1, ArrowRight: 1, PageUp: -12, PageDown: 12, Home: -Infinity, End: Infinity };
const MARGIN_PX = 8;

/** @type {WeakMap<EventTarget, Readout>} */
const graphs = new WeakMap();
/** @type {{figure: Element, at: number}} */
let cursor = null; // a time stays in place while new points arrive

/** @param {Readout} graph @param {number} at */
function nearest({ points }, at) {
  return points.reduce((best, [time], i) => (Math.abs(time - at) < Math.abs(points[best][0] - at) ? i : best), 0);
}

function draw() {
  const box = cursor?.figure.querySelector("svg").getBoundingClientRect();
  $("cursor").hidden = !box?.width;
  if (!box?.width) return setText($("readout"), "");
  const graph = graphs.get(cursor.figure);
  const i = nearest(graph, cursor.at);
  const x = box.right - (box.width * (graph.points.at(-1)[0] - graph.points[i][0])) / graph.length;
  setText($("readout"), graph.describe(i).join("\n"));
  const { offsetWidth: width, offsetHeight: height } = $("readout");
  const left = Math.max(MARGIN_PX, Math.min(x - width / 2, document.documentElement.clientWidth - width - MARGIN_PX));
  const top = box.top - height - MARGIN_PX > 0 ? box.top - height - MARGIN_PX : box.bottom + MARGIN_PX;
  Object.assign($("cursor").style, { left: `${x}px`, top: `${box.top}px`, height: `${box.height}px` });
  Object.assign($("readout").style, { left: `${left}px`, top: `${top}px` });
}

/** @param {EventTarget} figure @param {number} at */
function moveTo(figure, at = 0) {
  cursor = figure instanceof Element ? { figure, at } : null;
  draw();
}

// The graph shows the `length` of time up to its last point. `describe` returns the lines for a point's index.
/**
 * @param {HTMLElement} figure
 * @param {string} name
 * @param {Point[]} points
 * @param {number} length
 * @param {(i: number) => string[]} describe
 */
export function setReadout(figure, name, points, length, describe) {
  graphs.set(figure, { points, length, describe });
  if (figure.tabIndex === 0) figure.ariaLabel = `Graph of ${name}. The arrow keys read its values.`;
  if (cursor?.figure === figure) draw();
}

/** @param {PointerEvent} event */
function onPointer({ target, clientX }) {
  const figure = /** @type {Element} */ (target).closest?.("figure");
  if (!graphs.has(figure)) return cursor && moveTo(null);
  const { points, length } = graphs.get(figure);
  const box = figure.querySelector("svg").getBoundingClientRect();
  moveTo(figure, points.at(-1)[0] - (length * (box.right - clientX)) / box.width);
}

// Neighboring points can be the two ends of one value, which takes one step.
/** @param {Readout} graph @param {number} from @param {number} step */
function stepFrom({ points, describe }, from, step) {
  const clamp = (/** @type {number} */ i) => Math.max(0, Math.min(points.length - 1, i));
  const isSame = (/** @type {number} */ i) => describe(i).slice(0, 2).join() === describe(from).slice(0, 2).join();
  let to = clamp(from + step);
  while (isSame(to) && to !== clamp(to + Math.sign(step))) to += Math.sign(step);
  return to;
}

/** @param {KeyboardEvent} event */
function onKey(event) {
  const graph = graphs.get(event.target);
  if (event.key === "Escape" && cursor && graph) {
    event.stopPropagation(); // it would also leave the open tube
    moveTo(null);
  } else if (graph && event.key in STEPS && !event.altKey) {
    event.preventDefault();
    const last = graph.points.length - 1;
    const from = cursor?.figure === event.target ? nearest(graph, cursor.at) : last;
    moveTo(event.target, graph.points[stepFrom(graph, from, STEPS[event.key])][0]);
  }
}

addEventListener("pointermove", onPointer);
addEventListener("pointerdown", onPointer);
addEventListener("keydown", onKey, { capture: true });
addEventListener("focusin", ({ target }) => {
  if (cursor?.figure !== target) moveTo(graphs.has(target) ? target : null, graphs.get(target)?.points.at(-1)[0]);
});
addEventListener("scroll", draw);
addEventListener("hashchange", () => moveTo(null));
