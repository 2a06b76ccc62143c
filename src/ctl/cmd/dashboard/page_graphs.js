// Draws graphs from the server's history, or from the overviews that this page has loaded.

import { $, setText } from "./page_draw.js";
import { time } from "./page_text.js";

const SAMPLES = 900; // points of the large graph
const SMALL_SAMPLES = 120;
const HISTORY_MS = 30000; // between two loads of the server's history
const SAMPLE_MS = 500; // the least time between two points

export const past = {
  samples: [], // {at, total, tubes} of past overviews, the oldest first
  history: null, // the last 24 hours, which only a shared dashboard has
  wantsHistory: true,
};

export function remember({ total, tubes, chosen, history, read_ms: at }) {
  if (history) past.history = { ...history, tubes: new Map(Object.entries(history.tubes)), at };
  const lacksTubes = tubes.some((tube) => !past.history?.tubes.has(tube.name));
  past.wantsHistory = !past.history || lacksTubes || Math.abs(at - past.history.at) > HISTORY_MS;
  if (at < past.samples.at(-1)?.at) past.samples = []; // the server runs on another clock now
  if (at - past.samples.at(-1)?.at < SAMPLE_MS) return;
  const byName = new Map([...tubes, chosen].filter(Boolean).map((tube) => [tube.name, tube]));
  past.samples = [...past.samples, { at, total, tubes: byName }].slice(-SAMPLES);
}

// Returns [time, value] pairs, from the server's history or from this page's samples.
export function pointsOf(series, valueOf, most = SMALL_SAMPLES) {
  if (!past.history || $("range").value === "live") return past.samples.slice(-most).map((sample) => [sample.at, valueOf(sample)]);
  const values = [...(series ?? []), valueOf(past.samples.at(-1))];
  return values.map((value, step) => [step * past.history.step_ms, value]);
}

export const periodOf = (points) => time(points.at(-1)[0] - points[0][0]).replace(/ 0\w$/, "");

export const topOf = (points) => Math.max(...points.map(([, value]) => value ?? 0));

// Draws the `length` of time up to the last point, from zero to `top`. Unknown values leave gaps.
export function drawSeries(row, points, length, top) {
  const begin = points.at(-1)[0] - length;
  const runs = [[]];
  for (const [at, value] of points) {
    if (Number.isFinite(value)) runs.at(-1).push([(100 * (at - begin)) / length, 24 - (22 * value) / (top || 1)]);
    else runs.push([]);
  }
  const path = (outline) => runs.filter((run) => run.length).map(outline).join("");
  row.querySelector(".line").setAttribute("d", path((run) => `M${run.join(" ")}h0`));
  row.querySelector(".area").setAttribute("d", path((run) => `M${run[0][0]},24 ${run.join(" ")}V24`));
}

export function drawGraph(row, points, format) {
  const top = topOf(points);
  drawSeries(row, points, points.at(-1)[0] - points[0][0] || 1, top);
  setText(row.querySelector(".top"), top ? format(top) : "");
  row.querySelectorAll(".since").forEach((label) => setText(label, `−${periodOf(points)}`));
}
