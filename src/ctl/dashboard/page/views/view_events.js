// What a shared dashboard has seen go wrong, the newest first.

import { $, drawRows, fill, setText } from "./page_draw.js";
import { linkTo, onControl } from "./page_links.js";
import { api, refresh, view } from "./page_state.js";
import { count, duration, number, time, timeOfDay, timeRange, visible } from "./page_text.js";

const EVENTS_SHOWN = 50; // until "Show more"
const TONES = { trouble: "weak", failures: "bad", pause: "notice", outage: "bad", member: "weak", leader: "notice", gap: "quiet", overflow: "weak" };

let shown = EVENTS_SHOWN;

export const toneOf = ({ kind }) => TONES[kind];

function describeLength({ start_ms, end_ms, start_unseen, end_unseen, times }, now) {
  return [
    `${time((end_ms ?? now) - start_ms)}${end_ms ? "" : " so far"}`,
    times > 1 && `${number(times)} times`,
    start_unseen && "may have begun earlier",
    end_unseen && "may have ended later",
  ].filter(Boolean).join(", ");
}

function drawEvent(row, event, now) {
  const { tube, start_ms, end_ms, text_ms, jobs, slow_run_us, usual_run_us } = event;
  fill(row, {
    period: end_ms ? timeRange(start_ms, end_ms) : `${timeOfDay(start_ms)} to now`,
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
  row.className = toneOf(event);
  row.dataset.kind = event.kind;
  if (tube) row.querySelector("a").href = linkTo(tube);
  const [since, until] = (jobs ? [jobs.since_ms, jobs.until_ms] : [start_ms, end_ms]).map((ms) => Math.floor(ms / 1000));
  for (const link of row.querySelectorAll(".links a:not(:empty)")) link.href = linkTo(tube, { view: link.dataset.text, since, until });
}

function describeList({ since_ms, dropped }, n) {
  if (!since_ms) return "Only a shared dashboard keeps events. See: coolbeans dashboard --help";
  return [
    !n && "No events.",
    n > shown && `These are the newest ${shown} of ${number(n)}.`,
    `The dashboard has watched since ${timeOfDay(since_ms)}, and knows nothing earlier.`,
    dropped && `It has dropped ${count(dropped, "older event")}.`,
    `Times are in the zone ${Intl.DateTimeFormat().resolvedOptions().timeZone}.`,
    "Tubes are sampled every 30 s, and an event has the figures of its worst sample.",
  ].filter(Boolean).join(" ");
}

function draw(_overview, list) {
  const events = list.events.filter(({ tube }) => !tube || tube.includes($("event-filter").value.trim()));
  drawRows($("event-rows"), "event", events.slice(0, shown), ({ id }) => id, (row, event) => drawEvent(row, event, list.now_ms));
  $("events-more").hidden = events.length <= shown;
  setText($("events-note"), describeList(list, events.length));
}

const load = () => api("GET", "events", { tube: view.tube });

$("event-filter").oninput = onControl;
$("events-more").onclick = () => {
  shown = Infinity;
  refresh();
};

export default {
  id: "events",
  isShown: () => view.name === "events",
  enter() {
    shown = EVENTS_SHOWN;
    setText($("events-title"), `Events${view.tube && ` of ${view.tube} and the cluster`}`);
  },
  load,
  draw,
  drawAlone: async () => draw(null, await load()),
};
