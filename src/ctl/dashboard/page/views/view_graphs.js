// The large graphs of the cluster or the open tube: runs, run time and wait by the time of day, with the events.

import { $, drawRows, setText } from "./page_draw.js";
import { describeTime, drawSeries, isLive, past, pointsOf, topOf } from "./page_graphs.js";
import { setReadout } from "./page_readout.js";
import { api, view } from "./page_state.js";
import { duration, number, time, timeOfDay, timeRange } from "./page_text.js";
import { timePoints } from "./page_times.js";
import { toneOf } from "./view_events.js";

const PERIOD_MIN_MS = 60000;
const SECONDS_BELOW_MS = 600000; // a longer period has labels without seconds
const EVENTS_MS = 5000; // between two loads of the events
const EVENTS_NAMED = 4;
const NEAR = 0.005; // of the period; the readout also names an event that is this close

/** @param {number} ms */
const milliseconds = (ms) => duration(ms * 1000);
// A line has a key, a name and a tone.
const TIMES = { lines: [["p50", "median", "reserved"], ["p99", "p99", "delayed"]], format: milliseconds };
/** @type {Graph[]} */
const GRAPHS = [
  { id: "runs", title: "Runs/min", lines: [["finished_per_min", "finished", "good"], ["failures_per_min", "failed", "failed"]], format: number },
  { id: "run-time", title: "Run time", kind: "run", ...TIMES },
  { id: "wait", title: "Wait", kind: "wait", ...TIMES },
];

/** @type {{tube: string, at: number, events: ClusterEvent[]}} */
let loaded = null;

// The page does not wait for the marks. After an error it keeps the old ones until the next load.
function load() {
  const { tube } = view;
  if (loaded?.tube !== tube || performance.now() - loaded.at > EVENTS_MS) {
    const mine = (loaded = { tube, at: performance.now(), events: loaded?.tube === tube ? loaded.events : [] });
    api("GET", "events", { tube }).then(({ events }) => (mine.events = events), () => {});
  }
  return loaded.events;
}

// An event of the cluster covers the graph, and one of a tube or a member is a bar above it.
/** @param {HTMLElement} row @param {Mark[]} events @param {number} begin @param {number} period */
function drawMarks(row, events, begin, period) {
  const x = (/** @type {number} */ at) => Math.min(100, Math.max(0, (100 * (at - begin)) / period));
  for (const path of row.querySelectorAll(".mark")) {
    const own = events.filter((event) => path.classList.contains(toneOf(event)));
    path.setAttribute("d", own.map(({ from, to, tube, member }) => `M${x(from)},0H${x(to)}V${tube || member ? 0.6 : 24}H${x(from)}Z`).join(""));
  }
}

/** @param {Mark[]} events @param {Point} point @param {number} period */
function nameEvents(events, [at, , from = at, to = at], period) {
  const near = events.filter((event) => event.from <= to + NEAR * period && event.to >= from - NEAR * period);
  const names = near.slice(0, EVENTS_NAMED).map(({ start_ms, tube, member, label }) => `${timeOfDay(start_ms).slice(11)} ${tube ?? member ?? "cluster"}: ${label}`);
  return near.length > EVENTS_NAMED ? [...names, `and ${number(near.length - EVENTS_NAMED)} more`] : names;
}

/** @param {Reading} reading */
function describeReading({ from, to, tube }) {
  return `${timeRange(from + past.offset, to + past.offset)}${tube ? `, ${tube}` : ""}`;
}

/** @param {string} id @param {Tube} figures */
function describeGraph(id, figures) {
  if (id === "runs") return isLive() ? "" : "Peaks of 5 minutes. The dashed line is the lowest rate of finished jobs.";
  if (id !== "wait") return "";
  const oldest = figures?.oldest_due_ms ?? (figures?.due && figures.oldest_ready_ms);
  return `Counts only jobs that have started.${oldest >= 1000 ? ` The oldest ready job is ${time(oldest)} old.` : ""}`;
}

/** @param {HTMLElement} row @param {Graph} graph @param {Overview} overview @param {ClusterEvent[]} allEvents */
function drawGraph(row, { id, title, lines, format, kind }, { total, chosen, chosen_history, read_ms }, allEvents) {
  const [now, history, at] = view.tube ? [chosen, chosen_history, read_ms] : [total, past.history?.total, past.history?.at];
  const figuresOf = (/** @type {Sample} */ sample) => (view.tube ? sample.tubes.get(view.tube) : sample.total);
  const runs = GRAPHS[0].lines.map(([key]) => pointsOf(history?.[key], (sample) => figuresOf(sample)?.[key], Infinity, at));
  const longest = runs.reduce((a, b) => (b.length > a.length ? b : a));
  const [begin, end] = [longest[0][0], longest.at(-1)[0]];
  const period = Math.max(PERIOD_MIN_MS, end - begin);
  const points = kind ? timePoints(kind, history?.[`${kind}_times`], figuresOf, begin, end) : longest;
  const series = kind ? lines.map(([key]) => points.map(([moment, reading]) => /** @type {Point} */ ([moment, reading?.[key]]))) : runs;
  const top = topOf(series.flat());
  const events = allEvents
    .flatMap((event) => (event.spans.length < event.times ? event : event.spans.map((span) => ({ ...event, ...span }))))
    .map((event) => ({ ...event, from: event.start_ms - past.offset, to: (event.end_ms ?? Infinity) - past.offset }))
    .filter(({ to }) => to >= end - period);
  row.id = id;
  setText(row.querySelector("h2"), view.tube ? `${title} of ${view.tube}` : `${title}${kind ? " (worst)" : ""}`);
  lines.forEach(([key, name, tone], i) => {
    const legend = row.querySelectorAll("small")[i];
    legend.dataset.text = name;
    setText(legend, `${format((kind ? now?.[`${kind}_times`][`${key}_ms`] : now?.[key]) ?? 0)} ${name}`);
    for (const element of [legend, row.querySelectorAll("g")[i]]) element.setAttribute("class", tone);
    drawSeries(row.querySelectorAll("g")[i], series[i], period, top);
  });
  // Peaks alone would hide a dip.
  const lows = kind || isLive() ? [] : pointsOf(history?.finished_low_per_min, (sample) => figuresOf(sample)?.finished_per_min, Infinity, at);
  drawSeries(row.querySelector(".low"), lows.length ? lows : [[end, null]], period, top);
  setText(row.querySelector(".caption"), describeGraph(id, now));
  drawMarks(row, events, end - period, period);
  setText(row.querySelector(".top"), top ? format(top) : "");
  [...row.querySelector(".times").children].reverse().forEach((label, i, { length }) => {
    setText(label, timeOfDay(end + past.offset - (period * i) / (length - 1)).slice(11, period < SECONDS_BELOW_MS ? 19 : 16));
  });
  setReadout(row.querySelector("figure"), title, points, period, (i) => {
    const values = lines.map(([, name], line) => [series[line].at(i - points.length)?.[1], name]).filter(([value]) => Number.isFinite(value));
    const low = lows.at(i - points.length);
    if (low?.length > 2 && Number.isFinite(low[1])) values.push([low[1], "finished at the lowest"]);
    const text = values.map(([value, name]) => `${format(value)} ${name}`).join(", ");
    const reading = kind && points[i][1];
    /** @type {Point} */
    const covered = reading ? [points[i][0], null, reading.from, reading.to] : points[i];
    return [reading ? describeReading(reading) : describeTime(covered), text || "No data", ...nameEvents(events, covered, period)];
  });
}

/** @type {View} */
export default {
  id: "graphs",
  isShown: () => !view.name,
  load,
  draw: (overview, events) => drawRows($("graphs"), "graph", GRAPHS, ({ id }) => id, (row, graph) => drawGraph(row, graph, overview, events)),
};
