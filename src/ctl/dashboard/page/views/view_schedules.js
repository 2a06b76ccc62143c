// The list of schedules, and their buttons.

import { action, agrees } from "./page_dialogs.js";
import { $, drawRows, fill, setText } from "./page_draw.js";
import { openJob } from "./page_job.js";
import { bindControl, linkTo } from "./page_links.js";
import { drawPages, rowsBefore } from "./page_pages.js";
import { api, serverTime, view } from "./page_state.js";
import { count, time } from "./page_text.js";

const SCHEDULES_SHOWN = 25; // as in the route

// The request has the number of manual runs that the row showed, so a repeated one puts no second job.
/** @param {Schedule} schedule */
async function runNow({ name, tube, blocker, counts }) {
  if (blocker) {
    const reason = `The schedule ${name} cannot run now: it has --overlap skip, and this job is unfinished.`;
    return (await agrees("Open", `job ${blocker}`, reason)) ? openJob(blocker) : undefined;
  }
  if (await agrees("Run", `the schedule ${name} now`, `This puts one extra job into ${tube}. The due times do not change.`)) {
    const { id, repeated } = await api("POST", "run-schedule", { schedule: name, tube, expected: counts.manual });
    return repeated ? `The schedule ${name} was just run as job ${id}, so no other job was put.` : `Ran the schedule ${name} as job ${id}.`;
  }
}

/** @param {Schedule} schedule @param {string} verb */
async function pauseOrResume({ name, tube, paused }, verb) {
  const effect = paused
    ? `It puts jobs into ${tube} again from its next due time. No run of the pause is made up.`
    : `Its due times put no jobs into ${tube} until you resume it. Its existing jobs stay.`;
  if (await agrees(verb, `the schedule ${name}`, effect, { hasTime: false })) {
    await api("POST", paused ? "resume-schedule" : "pause-schedule", { schedule: name });
    return `${verb}d the schedule ${name}.`;
  }
}

/** @param {HTMLElement} row @param {Schedule} schedule */
function drawSchedule(row, schedule) {
  const { name, tube, every, cron, zone, paused, blocker, last_due: last, last_event: event, next: [next] } = schedule;
  const { last_job: job, last_job_state: state, last_job_end: end, last_job_tube: jobTube, failed_job: failedJob } = schedule;
  const when = every ? `every ${every}` : `${cron} ${zone}`;
  const verb = paused ? "Resume" : "Pause";
  fill(row, {
    name,
    tube,
    problem: [["failed", "retrying"].includes(state) && state, failedJob && "failed", last && event !== "run" && event].find(Boolean) ?? "",
    job: job ? `${job} (${end ?? state ?? "unknown"})` : "–",
    blocker: blocker ? `job ${blocker}` : "",
    when,
    summary: `${tube} · ${when}`,
    last: last ? `${["run", "late"].includes(event) ? "ran" : event} ${time(Math.max(0, serverTime() - Date.parse(last)))} ago` : "–",
    next: next ? `in ${time(Math.max(0, Date.parse(next) - serverTime()))}` : "paused",
    verb,
  });
  row.title = `${name}\nLast: ${last ?? "none"}\nNext: ${next ?? "none"}`;
  row.querySelector(".skipping").toggleAttribute("hidden", !blocker || paused || event !== "skipped");
  const [runsLink, blockerLink, tubeLink, jobLink] = row.querySelectorAll("a");
  runsLink.href = linkTo("", { view: "finished", schedule: name });
  blockerLink.href = linkTo(tube, { job: blocker });
  tubeLink.href = linkTo(tube);
  if (job) jobLink.href = linkTo(jobTube || "", { job });
  else jobLink.removeAttribute("href");
  const [run, pause] = row.querySelectorAll("button");
  Object.assign(run, { ariaLabel: `Run now: ${name}`, onclick: action(() => runNow(schedule)) });
  Object.assign(pause, { ariaLabel: `${verb}: ${name}`, onclick: action(() => pauseOrResume(schedule, verb)) });
}

/** @param {{schedules: Schedule[], total: number, matches: number}} page */
function drawSchedules({ schedules, total, matches }) {
  drawRows($("schedule-rows"), "schedule-row", schedules, (schedule) => schedule.name, drawSchedule);
  drawPages("schedule-pages", SCHEDULES_SHOWN, matches, "schedule");
  const mismatch = schedules.find((schedule) => schedule.zone_mismatch);
  setText($("schedules-note"), [
    !total && "There are no schedules. 'coolbeans schedule set' adds one.",
    total > matches && `The search finds ${matches} of ${count(total, "schedule")}.`,
    mismatch && `The leader planned ${mismatch.name} with other data for ${mismatch.zone} than the dashboard's host has. Install the same tzdata on all hosts.`,
  ].filter(Boolean).join(" "));
}

bindControl("schedule-filter", "page");

/** @type {View} */
export default {
  id: "schedules",
  isShown: () => view.name === "schedules",
  load: () => api("GET", "schedules", { contains: view["schedule-filter"].trim(), from: rowsBefore(SCHEDULES_SHOWN), partial: 1 }),
  draw: (_overview, page) => drawSchedules(page),
};
