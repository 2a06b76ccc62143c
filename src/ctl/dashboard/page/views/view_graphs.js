// The large graphs of the cluster or the open tube: runs, run time and wait by the time of day, with the events.

import { $, drawRows, setText } from "./page_draw.js";
import { describeTime, drawSeries, past, pointsOf, topOf } from "./page_graphs.js";
import { setReadout } from "./page_readout.js";
import { api, view } from "./page_state.js";
import { duration, number, timeOfDay, timeRange } from "./page_text.js";
import { timePoints } from "./page_times.js";
import { toneOf } from "./view_events.js";

const PERIOD_MIN_MS = 60000;
const SECONDS_BELOW_MS = 600000; // a longer period has labels without seconds
const EVENTS_MS = 5000; // between two loads of the events
const EVENTS_NAMED = 4;
const NEAR = 0.005; // of the period; the readout also names an event that is this close

const milliseconds = (ms) => duration(ms * 1000);
// A line has a key, a name and a tone.
const TIMES = { lines: [["p50", "median", "reserved"], ["p99", "p99", "delayed"]], format: milliseconds };
const GRAPHS = [
  { id: "runs", title: "Runs/min", lines: [["finished_per_min", "finished", "good"], ["failures_per_min", "failed", "failed"]], format: number },
  { id: "run-time", title: "Run time", kind: "run", ...TIMES },
  { id: "wait", title: "Wait", kind: "wait", ...TIMES },
];

let loaded = null; // {tube, at, events}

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
function drawMarks(row, events, begin, period) {
  const x = (at) => Math.min(100, Math.max(0, (100 * (at - begin)) / period));
  for (const path of row.querySelectorAll(".mark")) {
    const own = events.filter((event) => path.classList.contains(toneOf(event)));
    path.setAttribute("d", own.map(({ from, to, tube, member }) => `M${x(from)},0H${x(to)}V${tube || member ? 0.6 : 24}H${x(from)}Z`).join(""));
  }
}

function nameEvents(events, [at, , from = at, to = at], period) {
  const near = events.filter((event) => event.from <= to + NEAR * period && event.to >= from - NEAR * period);
  const names = near.slice(0, EVENTS_NAMED).map(({ start_ms, tube, member, label }) => `${timeOfDay(start_ms).slice(11)} ${tube ?? member ?? "cluster"}: ${label}`);
  return near.length > EVENTS_NAMED ? [...names, `and ${number(near.length - EVENTS_NAMED)} more`] : names;
}

function describeReading({ from, to, tube }) {
  return `${timeRange(from + past.offset, to + past.offset)}${tube ? `, ${tube}` : ""}`;
}

function drawGraph(row, { id, title, lines, format, kind }, { total, chosen, chosen_history, read_ms }, allEvents) {
  const [now, history, at] = view.tube ? [chosen, chosen_history, read_ms] : [total, past.history?.total, past.history?.at];
  const figuresOf = (sample) => (view.tube ? sample.tubes.get(view.tube) : sample.total);
  const runs = GRAPHS[0].lines.map(([key]) => pointsOf(history?.[key], (sample) => figuresOf(sample)?.[key], Infinity, at));
  const longest = runs.reduce((a, b) => (b.length > a.length ? b : a));
  const [begin, end] = [longest[0][0], longest.at(-1)[0]];
  const period = Math.max(PERIOD_MIN_MS, end - begin);
  const points = kind ? timePoints(kind, history?.[`${kind}_times`], figuresOf, begin, end) : longest;
  const series = kind ? lines.map(([key]) => points.map(([time, reading]) => [time, reading?.[key]])) : runs;
  const top = topOf(series.flat());
  const events = allEvents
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
  drawMarks(row, events, end - period, period);
  setText(row.querySelector(".top"), top ? format(top) : "");
  [...row.querySelector(".times").children].reverse().forEach((label, i, { length }) => {
    setText(label, timeOfDay(end + past.offset - (period * i) / (length - 1)).slice(11, period < SECONDS_BELOW_MS ? 19 : 16));
  });
  setReadout(row.querySelector("figure"), title, points, period, (i) => {
    const values = lines.map(([, name], line) => [series[line].at(i - points.length)?.[1], name]).filter(([value]) => Number.isFinite(value));
    const text = values.map(([value, name]) => `${format(value)} ${name}`).join(", ");
    const reading = kind && points[i][1];
    const covered = reading ? [points[i][0], null, reading.from, reading.to] : points[i];
    return [reading ? describeReading(reading) : describeTime(covered), text || "No data", ...nameEvents(events, covered, period)];
  });
}

export default {
  id: "graphs",
  isShown: () => !view.name,
  load,
  draw: (overview, events) => drawRows($("graphs"), "graph", GRAPHS, ({ id }) => id, (row, graph) => drawGraph(row, graph, overview, events)),
};
