// Draws graphs from the server's history, or from the overviews that this page has loaded.

import { setText } from "./page_draw.js";
import { setReadout } from "./page_readout.js";
import { view } from "./page_state.js";
import { time, timeOfDay } from "./page_text.js";

const SAMPLES = 900; // points of a large graph
const SMALL_SAMPLES = 120;
const HISTORY_MS = 30000; // between two loads of the server's history
const SAMPLE_MS = 500; // the least time between two points
const GAP_MS = 15000; // no line joins two samples that are further apart

/** @type {{samples: Sample[], history: KeptHistory, wantsHistory: boolean, offset: number}} */
export const past = {
  samples: [], // {at, total, tubes} of past overviews, the oldest first
  history: null, // the last 24 hours, which only a shared dashboard has
  wantsHistory: true,
  offset: 0, // makes a Unix time of the server's clock; the browser's clock may differ
};

/** @param {Overview} overview */
export function remember({ total, tubes, chosen, history, read_ms: at, wall_offset_ms }) {
  past.offset = wall_offset_ms;
  if (history) past.history = { ...history, tubes: new Map(Object.entries(history.tubes)), at };
  const lacksTubes = tubes.some((tube) => !past.history?.tubes.has(tube.name));
  past.wantsHistory = !past.history || lacksTubes || Math.abs(at - past.history.at) > HISTORY_MS;
  if (at < past.samples.at(-1)?.at) past.samples = []; // the server runs on another clock now
  if (at - past.samples.at(-1)?.at < SAMPLE_MS) return;
  const byName = new Map([...tubes, chosen].filter(Boolean).map((tube) => [tube.name, tube]));
  past.samples = [...past.samples, { at, total, tubes: byName }].slice(-SAMPLES);
}

export const isLive = () => !past.history || view.range === "live";

/** @param {(sample: Sample) => any} valueOf @param {number} most @returns {Point[]} */
export function livePoints(valueOf, most) {
  return past.samples.slice(-most).flatMap((sample, i, all) => {
    /** @type {Point[]} */
    const gap = sample.at - all[i - 1]?.at > GAP_MS ? [[(all[i - 1].at + sample.at) / 2, null, all[i - 1].at, sample.at]] : [];
    return [...gap, [sample.at, valueOf(sample)]];
  });
}

// Returns [time, value] pairs, from this page's samples or from a series of the history that was read `at` that time.
// A point that represents a period also has its start and its end.
/**
 * @param {number[]} series
 * @param {(sample: Sample) => any} valueOf
 * @param {number} most
 * @param {number} at
 * @returns {Point[]}
 */
export function pointsOf(series, valueOf, most = SMALL_SAMPLES, at = past.history?.at) {
  if (isLive()) return livePoints(valueOf, most);
  const { step_ms: step, since_ms: since } = past.history;
  /** @type {Point[]} */
  const steps = (series ?? []).map((value, i, { length }) => {
    const start = (Math.floor(at / step) - (length - 1 - i)) * step;
    const [from, to] = [Math.min(at, Math.max(start, since)), Math.min(at, start + step)];
    return [(from + to) / 2, value, from, to];
  });
  const now = past.samples.at(-1);
  if (steps.length) steps.unshift([steps[0][2], steps[0][1], steps[0][2], steps[0][3]]);
  return [...steps, [Math.max(now.at, at), valueOf(now)]];
}

/** @param {Point} point */
export function describeTime([at, value, from, to]) {
  const clock = (/** @type {number} */ ms) => timeOfDay(ms + past.offset);
  if (from === undefined) return clock(at);
  return `${clock(from).slice(0, -3)} to ${clock(to).slice(11, -3)}${Number.isFinite(value) ? ", peak" : ""}`;
}

/** @param {Point[]} points */
export const periodOf = (points) => time(points.at(-1)[0] - points[0][0]).replace(/ 0\w$/, "");

/** @param {Point[]} points */
export const topOf = (points) => Math.max(...points.map(([, value]) => value ?? 0));

// Draws the `length` of time up to the last point, from zero to `top`. Unknown values leave gaps.
/** @param {Element} row @param {Point[]} points @param {number} length @param {number} top */
export function drawSeries(row, points, length, top) {
  const begin = points.at(-1)[0] - length;
  /** @type {number[][][]} */
  const runs = [[]];
  for (const [at, value] of points) {
    if (Number.isFinite(value)) runs.at(-1).push([(100 * (at - begin)) / length, 24 - (22 * value) / (top || 1)]);
    else runs.push([]);
  }
  const path = (/** @type {(run: number[][]) => string} */ outline) => runs.filter((run) => run.length).map(outline).join("");
  row.querySelector(".line").setAttribute("d", path((run) => `M${run.join(" ")}h0`));
  row.querySelector(".area").setAttribute("d", path((run) => `M${run[0][0]},24 ${run.join(" ")}V24`));
}

/** @param {HTMLElement} row @param {Point[]} points @param {Format} format @param {string} label */
export function drawGraph(row, points, format, label) {
  const top = topOf(points);
  drawSeries(row, points, points.at(-1)[0] - points[0][0] || 1, top);
  setReadout(row.querySelector("figure"), label, points, points.at(-1)[0] - points[0][0] || 1, (i) => {
    return [describeTime(points[i]), Number.isFinite(points[i][1]) ? `${label}: ${format(points[i][1])}` : "No data"];
  });
  setText(row.querySelector(".top"), top ? format(top) : "");
  row.querySelectorAll(".since").forEach((label) => setText(label, `−${periodOf(points)}`));
}
