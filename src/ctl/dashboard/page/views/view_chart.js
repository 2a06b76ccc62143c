// A bar chart of the failed or the retrying jobs by the time of their last failure. The user selects a period in it.
// All times here are Unix seconds.

import { $, setText } from "./page_draw.js";
import { go, linkWith, selectors } from "./page_links.js";
import { api, serverTime, view } from "./page_state.js";
import { Tally } from "./page_tally.js";
import { count, number, time, timeOfDay, timeRange } from "./page_text.js";

const JOBS_COUNTED = 200000;
const BARS_MAX = 120;
const BAR_MIN_PX = 5;
const MARGIN_S = 300; // the least time that is shown on each side of the period
const STEPS_S = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200, 86400];
/** @type {Record<string, number>} */
const KEYS = { ArrowLeft: -1, ArrowRight: 1, PageUp: -10, PageDown: 10, Home: -Infinity, End: Infinity };
const HELP = "Drag over the bars to select a period, or use the arrow keys, Shift and Enter.";

const figure = $("chart").querySelector("figure");
const svg = figure.querySelector("svg");

/** @type {Tally<FailureTimes>} */
const tally = new Tally(countTimes);
/** @type {{begin: number, step: number, bars: number[]}} */
let chart = null;
/** @type {{anchor: number, bar: number, isHeld: boolean}} */
let choice = null; // the bars that the user points at; `chart` stays as it is while `isHeld`

/** @param {JobSelection} selection @param {() => boolean} isWanted */
async function countTimes(selection, isWanted) {
  /** @type {FailureTimes} */
  const found = { seconds: new Map(), jobs: 0, undated: 0, next: 0 };
  do {
    const part = await api("GET", "failure-times", { ...selection, from: found.next, partial: 1 });
    for (const [second, n] of Object.entries(part.seconds)) {
      found.seconds.set(Number(second), (found.seconds.get(Number(second)) ?? 0) + n);
      found.jobs += n;
    }
    Object.assign(found, { next: part.next, undated: found.undated + part.skipped_unknown_time });
  } while (found.next && found.jobs < JOBS_COUNTED && isWanted());
  return found;
}

// An open end of the period extends to the oldest failure, or to now.
/** @param {Map<number, number>} seconds */
function shownTime(seconds) {
  const now = Math.floor(serverTime() / 1000);
  const oldest = [...seconds.keys()].reduce((a, b) => Math.min(a, b), now);
  const until = Number(view.until || Math.max(now, Number(view.since)));
  const since = Number(view.since || Math.min(oldest, until));
  const margin = Math.max(MARGIN_S, (until - since) / 2);
  return [since - (view.since ? margin : MARGIN_S), Math.max(until, Math.min(now, until + margin))];
}

/** @param {Map<number, number>} seconds */
function chartOf(seconds) {
  const [from, to] = shownTime(seconds);
  const least = (to - from) / Math.max(1, Math.min(BARS_MAX, svg.clientWidth / BAR_MIN_PX));
  const step = STEPS_S.find((s) => s >= least) ?? Math.ceil(least / STEPS_S.at(-1)) * STEPS_S.at(-1);
  const begin = Math.floor(from / step) * step;
  const bars = Array.from({ length: Math.floor((to - begin) / step) + 1 }, () => 0);
  for (const [second, n] of seconds) {
    const i = Math.floor((second - begin) / step);
    if (i in bars) bars[i] += n;
  }
  return { begin, step, bars };
}

function chosen() {
  const [first, last] = [Math.min(choice.anchor, choice.bar), Math.max(choice.anchor, choice.bar)];
  const jobs = chart.bars.slice(first, last + 1).reduce((a, b) => a + b, 0);
  return { since: chart.begin + first * chart.step, until: chart.begin + (last + 1) * chart.step - 1, jobs };
}

/** @param {string} name @param {number} since @param {number} until */
function drawBand(name, since, until) {
  const x = (/** @type {number} */ second) => Math.max(0, Math.min(100, (100 * (second - chart.begin)) / (chart.step * chart.bars.length)));
  svg.querySelector(name).setAttribute("d", since <= until ? `M${x(since)},0H${x(until + 1)}V24H${x(since)}Z` : "");
}

function describeChart() {
  if (!tally.result && !tally.error) return "Counting…";
  const { jobs = 0, undated = 0, next = 0 } = tally.result ?? {};
  return [
    tally.error?.message ?? (jobs ? HELP : ""),
    next && `The chart has only the newest ${number(jobs)} jobs.`,
    undated && `It omits ${count(undated, "job")} whose time of failure is unknown.`,
  ].filter(Boolean).join(" ");
}

function drawChoice() {
  const { since = 1, until = 0, jobs = 0 } = choice ? chosen() : {};
  drawBand(".choice", since, until);
  setText($("chart-readout"), choice ? `${timeRange(since * 1000, until * 1000)}: ${count(jobs, "job")}` : `Each bar is ${time(chart.step * 1000).replace(/ 0\w$/, "")}`);
}

function draw() {
  if (view.periodProblem) return;
  if (!choice?.isHeld) chart = chartOf(tally.result?.seconds ?? new Map());
  const { begin, step, bars } = chart;
  const [top, width] = [Math.max(...bars), 100 / bars.length];
  const isSet = Boolean(view.since || view.until);
  // A single failure stays visible beside a burst.
  /** @param {number} n @param {number} i */
  const outline = (n, i) => (n ? `M${(i + 0.1) * width},24v${-Math.max(0.6, (23 * n) / top)}h${0.8 * width}V24Z` : "");
  svg.querySelector(".bars").setAttribute("d", bars.map(outline).join(""));
  drawBand(".period", isSet ? Number(view.since) : Infinity, Number(view.until || begin + step * bars.length));
  setText(figure.querySelector(".top"), top ? number(top) : "");
  const length = step * bars.length;
  const [from, to] = length > STEPS_S.at(-1) ? [5, 16] : [11, 19];
  figure.querySelectorAll(".times i").forEach((label, i) => setText(label, timeOfDay((begin + (length * i) / 2) * 1000).slice(from, to)));
  Object.assign(figure.dataset, { begin, end: begin + length });
  setText($("chart-note"), describeChart());
  drawChoice();
}

/** @param {number} bar @param {boolean} isHeld @param {boolean} keepsAnchor */
function choose(bar, isHeld, keepsAnchor) {
  const within = Math.max(0, Math.min(chart.bars.length - 1, bar));
  choice = { anchor: keepsAnchor && choice ? choice.anchor : within, bar: within, isHeld };
  drawChoice();
}

function cancel() {
  choice = null;
  draw();
}

function apply() {
  const { since, until } = chosen();
  cancel();
  go(linkWith({ since, until }));
}

/** @param {PointerEvent} event */
function barAt({ clientX }) {
  const { left, width } = svg.getBoundingClientRect();
  return Math.floor(((clientX - left) / width) * chart.bars.length);
}

svg.onpointerdown = (event) => {
  if (event.button !== 0) return;
  svg.setPointerCapture(event.pointerId);
  choose(barAt(event), true, false);
};
svg.onpointermove = (event) => {
  const isDragged = svg.hasPointerCapture(event.pointerId);
  if (isDragged ? choice : !choice?.isHeld) choose(barAt(event), isDragged, isDragged);
};
// Without a drag it only reads the bar: a stray click must not change what Retry takes.
svg.onpointerup = () => {
  if (choice?.isHeld && choice.anchor !== choice.bar) apply();
  else if (choice) choice.isHeld = false;
};
svg.onpointerleave = (event) => event.pointerType === "mouse" && !choice?.isHeld && cancel();
svg.onpointercancel = figure.onblur = cancel;
figure.onkeydown = (event) => {
  if (event.key in KEYS && !event.altKey) choose((choice?.bar ?? chart.bars.length) + KEYS[event.key], true, event.shiftKey);
  else if (event.key === "Enter" && choice) apply();
  else if (event.key === "Escape" && choice) cancel();
  else return;
  event.preventDefault();
  event.stopPropagation(); // Escape would also leave the list
};

/** @type {View} */
export default {
  id: "chart",
  needsPeriod: true,
  isShown: () => view.name === "failed" || view.name === "retrying",
  enter() {
    $("chart").className = view.name;
    tally.select({});
  },
  select() {
    tally.select({ ...selectors(), since: "", until: "", tube: view.tube, condition: view.name });
    cancel();
  },
  draw() {
    tally.update();
    draw();
  },
};
