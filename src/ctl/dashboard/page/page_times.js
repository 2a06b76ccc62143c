// The points of run time and wait. The leader's percentiles cover up to ten minutes, so each point has its reading:
// {from, to, p50, p99}, and for the cluster the slowest `tube`.

import { isLive, livePoints, past } from "./page_graphs.js";

const JOINED_MS = 60000; // the line continues over a gap between two segments that is no longer

/** @param {Tube} figures @param {string} kind @param {number} at @returns {Reading} */
function readingOf(figures, kind, at) {
  const { window_ms, p50_ms: p50, p99_ms: p99, tube } = figures?.[`${kind}_times`] ?? {};
  return p99 ? { from: at - window_ms, to: at, p50, p99, tube } : null;
}

// A later reading has dropped older runs, and replaces the longer ones whose time it covers.
/** @param {Point[]} points @returns {Point[]} */
function shortestReadings(points) {
  /** @param {Reading} reading */
  const length = ({ from, to }) => to - from;
  /** @type {Reading} */
  let best = null;
  return points.toReversed().map(([at, reading]) => {
    const isBetter = reading && best && best.from <= at && length(best) < length(reading) && best.p99 <= reading.p99;
    if (!isBetter) best = reading;
    return /** @type {Point} */ ([at, best]);
  }).reverse();
}

// Returns [time, reading] pairs from `begin` to `end`. dashboard_times.h describes the segments.
/**
 * @param {string} kind
 * @param {Segment[]} segments
 * @param {(sample: Sample) => Tube} figuresOf
 * @param {number} begin
 * @param {number} end
 * @returns {Point[]}
 */
export function timePoints(kind, segments, figuresOf, begin, end) {
  if (isLive()) return shortestReadings(livePoints((sample) => readingOf(figuresOf(sample), kind, sample.at), Infinity));
  /** @type {Point[]} */
  const points = [];
  let drawn = begin;
  for (const segment of segments ?? []) {
    const [first, last, from, to] = segment.slice(0, 4).map((s) => Number(s) * 1000);
    const [, , , , p50, p99, tube] = segment;
    const [left, right] = [Math.max(begin, first), Math.min(end, last)];
    if (right - left < 2) continue;
    if (left - drawn > JOINED_MS) points.push([drawn, null], [left, null]);
    for (const at of [left + 1, right - 1]) points.push([at, { from, to, p50, p99, tube }]);
    drawn = right;
  }
  if (end - drawn > JOINED_MS) points.push([drawn, null], [end - 1, null]);
  const now = past.samples.at(-1);
  return [...points, [end, readingOf(figuresOf(now), kind, now.at)]];
}
