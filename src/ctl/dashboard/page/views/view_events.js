// What a shared dashboard has seen go wrong, the newest first.

import { $, drawRows, fill, setText } from "./page_draw.js";
import { bindControl, linkTo } from "./page_links.js";
import { drawPages, rowsBefore } from "./page_pages.js";
import { api, view } from "./page_state.js";
import { count, duration, number, time, timeOfDay, timeRange, visible } from "./page_text.js";

const EVENTS_SHOWN = 50;
/** @type {Record<string, string>} */
const TONES = { trouble: "weak", failures: "bad", pause: "notice", group_pause: "notice", outage: "bad", member: "weak", leader: "notice", gap: "quiet", overflow: "weak" };

/** @param {ClusterEvent} event */
export const toneOf = ({ kind }) => TONES[kind];

/** @param {Span} span */
const describeTimes = ({ start_ms, end_ms }) => (end_ms ? timeRange(start_ms, end_ms) : `${timeOfDay(start_ms)} to now`);
/** @param {Span} span @param {number} now */
const lengthOf = ({ start_ms, end_ms }, now) => `${time((end_ms ?? now) - start_ms)}${end_ms ? "" : " so far"}`;

/** @param {ClusterEvent} event @param {number} now */
function describeLength(event, now) {
  const { times, spans, start_unseen, end_unseen, end_estimated } = event;
  return [
    times > 1 ? `${number(times)} times${times > spans.length ? `, the latest ${spans.length} of them` : ""}` : lengthOf(event, now),
    start_unseen && "may have begun earlier",
    end_unseen && "may have ended later",
    end_estimated && "may have ended earlier, which the leader's release does not report",
  ].filter(Boolean).join(", ");
}

/** @param {HTMLElement} row @param {ClusterEvent} event @param {number} now */
function drawEvent(row, event, now) {
  const { tube, start_ms, end_ms, text_ms, jobs, slow_run_us, usual_run_us } = event;
  fill(row, {
    period: describeTimes(event),
    length: describeLength(event, now),
    tube: tube ?? event.member ?? "Cluster",
    label: event.label,
    moment: text_ms ? `At ${timeOfDay(text_ms).replace(timeOfDay(start_ms).slice(0, 11), "")}:` : "",
    text: visible(event.text),
    runs: slow_run_us ? `Runs took about ${duration(slow_run_us)}; their median had been ${duration(usual_run_us)}.` : "",
    failed: jobs?.failed ? "Failed jobs" : "",
    retrying: jobs?.retrying ? "Retrying jobs" : "",
    finished: event.kind === "trouble" ? "Finished jobs" : "",
  });
  drawRows(row.querySelector(".spans"), "span", event.times > 1 ? [...event.spans.entries()] : [], ([place]) => place, (line, [, span]) => {
    setText(line, `${describeTimes(span).replace(timeOfDay(start_ms).slice(0, 11), "")} (${lengthOf(span, now)})`);
  });
  row.className = toneOf(event);
  row.dataset.kind = event.kind;
  if (tube) row.querySelector("a").href = linkTo(tube);
  const [since, until] = (jobs ? [jobs.since_ms, jobs.until_ms] : [start_ms, end_ms]).map((ms) => Math.floor(ms / 1000));
  for (const link of row.querySelectorAll(".links a:not(:empty)")) {
    const list = link.getAttribute("data-text");
    // Each retry gives a job a later time of failure.
    link.setAttribute("href", linkTo(tube, { view: list, ...(list !== "retrying" && { since, until }) }));
  }
}

/** @param {Events} events @param {string} filter @param {number} matches */
function describeList({ since_ms, dropped }, filter, matches) {
  if (!since_ms) return "Events list past troubles, failures and outages. This dashboard is private, and watches the cluster only while a page is open, so it has none. A shared one, started with --public-url, records them. For what has failed, open Failed.";
  return [
    !matches && (filter ? `No event has a tube with “${filter}” in its name.` : "No events."),
    `The dashboard has watched since ${timeOfDay(since_ms)}, and knows nothing earlier.`,
    dropped && `It has dropped ${count(dropped, "older event")}.`,
    `Times are in the zone ${Intl.DateTimeFormat().resolvedOptions().timeZone}.`,
    "Tubes are sampled every 30 s, and an event has the figures of its worst sample.",
  ].filter(Boolean).join(" ");
}

/** @param {Overview} _overview @param {Events} list */
function draw(_overview, list) {
  const filter = view["event-filter"].trim();
  const events = list.events.filter(({ tube }) => !tube || tube.includes(filter));
  const shown = events.slice(rowsBefore(EVENTS_SHOWN)).slice(0, EVENTS_SHOWN);
  drawRows($("event-rows"), "event", shown, ({ id }) => id, (row, event) => drawEvent(row, event, list.now_ms));
  drawPages("event-pages", EVENTS_SHOWN, events.length, "event");
  setText($("events-note"), describeList(list, filter, events.filter(({ tube }) => tube || !filter).length));
}

const load = () => api("GET", "events", { tube: view.tube });

bindControl("event-filter", "page");

/** @type {View} */
export default {
  id: "events",
  isShown: () => view.name === "events",
  enter() {
    setText($("events-title"), `Events${view.tube && ` of ${view.tube} and the cluster`}`);
  },
  load,
  draw,
  drawAlone: async () => draw(null, await load()),
};
