// Loads and draws the views that the address selects, again and again.
//
// To add a view, give it an element in page.html, a file view_NAME.js and a place in VIEWS. A link in #tabs makes it a tab.
// The file exports:
//   id                    of its element
//   isShown()             whether the address selects it
//   needsPeriod           optional: it rests while the period is invalid
//   enter()               optional: resets it for a new tab or tube
//   select()              optional: resets it for a new selection or page, also after enter()
//   query()               optional: returns arguments for the overview
//   load(overview)        optional: requests further data
//   draw(overview, data)
//   drawAlone()           optional: loads and draws it while there is no overview

import { action } from "./page_dialogs.js";
import { $ } from "./page_draw.js";
import { past, remember } from "./page_graphs.js";
import { openJob } from "./page_job.js";
import { followAddress, go, linkHere, linkTo, selectors } from "./page_links.js";
import { api, nextRefresh, refresh, view } from "./page_state.js";
import activityView from "./view_activity.js";
import attentionView from "./view_attention.js";
import chartView from "./view_chart.js";
import eventsView from "./view_events.js";
import failuresView from "./view_failures.js";
import finishedView, { noteAbsence } from "./view_finished.js";
import graphsView from "./view_graphs.js";
import groupsView from "./view_groups.js";
import headerView, { drawOutage, drawSilence } from "./view_header.js";
import kindsView from "./view_kinds.js";
import namespacesView from "./view_namespaces.js";
import periodView from "./view_period.js";
import schedulesView from "./view_schedules.js";
import totalsView from "./view_totals.js";
import tubeView from "./view_tube.js";
import tubesView from "./view_tubes.js";
import workersView from "./view_workers.js";

/** @type {View[]} */
const VIEWS = [
  headerView, attentionView, totalsView, graphsView, tubesView, tubeView, groupsView, eventsView, periodView, chartView,
  kindsView, failuresView, finishedView, activityView, workersView, namespacesView, schedulesView,
];

const REFRESH_MS = 1000;
const REST_FACTOR = 40; // after a slow answer the page rests so many times as long, to spare the leader
const SHARED_REST_FACTOR = 4; // a shared dashboard spares the leader itself, and is often far away
const REST_MAX_MS = 10000;

const shownViews = () => VIEWS.filter((v) => v.isShown());

async function load() {
  const wanted = linkHere();
  const isCurrent = () => wanted === linkHere();
  const shown = shownViews().filter((v) => !(v.needsPeriod && view.periodProblem));
  const query = Object.assign({ tube: view.tube }, past.wantsHistory && { history: 1 }, ...shown.map((v) => v.query?.()));
  const overview = await api("GET", "overview", query);
  view.clockError = Date.now() - overview.now_ms;
  const data = isCurrent() && (await Promise.all(shown.map((v) => v.load?.(overview))));
  if (!isCurrent()) return;
  view.user = overview.user;
  remember(overview);
  shown.forEach((v, i) => v.draw(overview, data[i]));
}

async function keepLoading() {
  let tookBefore = 0;
  for (;;) {
    const wanted = nextRefresh();
    const began = performance.now();
    let took = 0;
    try {
      await load();
      took = performance.now() - began;
      document.body.classList.remove("stale");
    } catch (error) {
      drawOutage(error, await api("GET", "outage").catch(() => ({})));
      document.body.classList.add("stale");
      await Promise.allSettled(shownViews().map((v) => v.drawAlone?.()));
    }
    // One slow answer is a failover; two are a large cluster.
    const factor = view.user.name ? SHARED_REST_FACTOR : REST_FACTOR;
    const rest = Math.min(REST_MAX_MS, Math.max(REFRESH_MS, factor * Math.min(took, tookBefore)));
    const timer = document.hidden ? null : setTimeout(refresh, rest);
    tookBefore = took;
    await wanted;
    clearTimeout(timer);
  }
}

let [shownPlace, shownSelection] = ["", ""];

function show() {
  const place = JSON.stringify([view.name, view.tube]);
  const selection = JSON.stringify([place, selectors(), view.state, view.order, view.page, view.from, view.more]);
  if (place !== shownPlace) {
    document.body.classList.toggle("has-tube", Boolean(tubeView.isShown()));
    document.body.classList.toggle("has-tab", Boolean(view.name));
    VIEWS.forEach((v) => ($(v.id).hidden = !v.isShown()));
    shownViews().forEach((v) => v.enter?.());
  }
  if (selection !== shownSelection) {
    view.found = null; // which ends a search
    shownViews().forEach((v) => v.select?.());
  }
  [shownPlace, shownSelection] = [place, selection];
  refresh();
  if (view.job) action(() => openJob(view.job))();
}

/** @param {KeyboardEvent} event */
function onKey(event) {
  if (/** @type {Element} */ (event.target).matches("input, select, option") || document.querySelector("dialog[open]")) return;
  if (event.key === "Escape") go(linkTo(""));
  if (event.key === "/") {
    event.preventDefault();
    /** @type {HTMLElement} */ (document.querySelector("section:not([hidden]) input") ?? $("job-id")).focus();
  }
}

// The Finished tab searches jobs in every state.
/** @param {string} grep */
function search(grep) {
  shownSelection = ""; // the same search runs again
  const link = linkTo("", { view: "finished", grep });
  if (location.hash === link) show();
  else go(link);
}

// A number may also be an order's, whether or not a job has that id.
/** @param {string} text */
function openOrSearch(text) {
  return openJob(text.replace("#", ""), text, (error) => {
    noteAbsence(text, error.message);
    search(text);
  });
}

$("find-job").onsubmit = (event) => {
  event.preventDefault();
  const text = $("job-id").value.trim();
  if (/^#?\d{1,18}$/.test(text)) action(() => openOrSearch(text))();
  else if (text) search(text);
};
document.onvisibilitychange = refresh;
document.onkeydown = onKey;
addEventListener("slowanswer", () => {
  if (!document.body.classList.contains("stale")) drawSilence();
  document.body.classList.add("stale");
});

followAddress(show);
keepLoading();
