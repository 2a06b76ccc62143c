// The list of schedules, and their buttons.

import { action, agrees } from "./page_dialogs.js";
import { $, drawRows, fill, setText } from "./page_draw.js";
import { openJob } from "./page_job.js";
import { linkTo } from "./page_links.js";
import { api, refresh, view } from "./page_state.js";
import { count, time } from "./page_text.js";

// The request has the number of manual runs that the row showed, so a repeated one puts no second job.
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

async function pauseOrResume({ name, tube, paused }, verb) {
  const effect = paused
    ? `It puts jobs into ${tube} again from its next due time. No run of the pause is made up.`
    : `Its due times put no jobs into ${tube} until you resume it. Its existing jobs stay.`;
  if (await agrees(verb, `the schedule ${name}`, effect, { hasTime: false })) {
    await api("POST", paused ? "resume-schedule" : "pause-schedule", { schedule: name });
    return `${verb}d the schedule ${name}.`;
  }
}

function drawSchedule(row, schedule) {
  const { name, tube, every, cron, zone, paused, blocker, last_due: last, last_event: event, next: [next] } = schedule;
  const { last_job: job, last_job_state: state, last_job_tube: jobTube } = schedule;
  const when = every ? `every ${every}` : `${cron} ${zone}`;
  const verb = paused ? "Resume" : "Pause";
  fill(row, {
    name,
    tube,
    problem: ["failed", "retrying"].includes(state) ? state : last && event !== "run" ? event : "",
    job: job ? `${job} (${state ?? "unknown"})` : "–",
    blocker: blocker ? `job ${blocker}` : "",
    when,
    summary: `${tube} · ${when}`,
    last: last ? `${["run", "late"].includes(event) ? "ran" : event} ${time(Math.max(0, Date.now() - Date.parse(last)))} ago` : "–",
    next: next ? `in ${time(Math.max(0, Date.parse(next) - Date.now()))}` : "paused",
    verb,
  });
  row.title = `${name}\nLast: ${last ?? "none"}\nNext: ${next ?? "none"}`;
  row.querySelector(".skipping").hidden = !blocker || paused || event !== "skipped";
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

function drawSchedules({ schedules, total }) {
  drawRows($("schedule-rows"), "schedule-row", schedules, (schedule) => schedule.name, drawSchedule);
  const mismatch = schedules.find((schedule) => schedule.zone_mismatch);
  setText($("schedules-note"), [
    !total && "There are no schedules. 'coolbeans schedule set' adds one.",
    total > schedules.length && `${schedules.length} of ${count(total, "schedule")}.`,
    mismatch && `The leader planned ${mismatch.name} with other data for ${mismatch.zone} than the dashboard's host has. Install the same tzdata on all hosts.`,
  ].filter(Boolean).join(" "));
}

$("schedule-filter").oninput = refresh;

export default {
  id: "schedules",
  isShown: () => view.name === "schedules",
  load: () => api("GET", "schedules", { filter: $("schedule-filter").value.trim() }),
  draw: (_overview, page) => drawSchedules(page),
};
