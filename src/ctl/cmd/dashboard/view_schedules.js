// The list of schedules.

import { $, drawRows, fill, setText } from "./page_draw.js";
import { linkTo } from "./page_links.js";
import { api, refresh, view } from "./page_state.js";
import { count, time } from "./page_text.js";

function drawSchedules({ schedules, total }) {
  drawRows($("schedule-rows"), "schedule-row", schedules, (schedule) => schedule.name, (row, schedule) => {
    const { name, tube, every, cron, zone, last_due: last, last_event: event, next: [next] } = schedule;
    const { last_job: job, last_job_state: state, last_job_tube: jobTube } = schedule;
    const when = every ? `every ${every}` : `${cron} ${zone}`;
    fill(row, {
      name,
      tube,
      problem: ["failed", "retrying"].includes(state) ? state : last && event !== "run" ? event : "",
      job: job ? `${job} (${state ?? "unknown"})` : "–",
      when,
      summary: `${tube} · ${when}`,
      last: last ? `${["run", "late"].includes(event) ? "ran" : event} ${time(Math.max(0, Date.now() - Date.parse(last)))} ago` : "–",
      next: next ? `in ${time(Math.max(0, Date.parse(next) - Date.now()))}` : "paused",
    });
    row.title = `${name}\nLast: ${last ?? "none"}\nNext: ${next ?? "none"}`;
    const [runsLink, tubeLink, jobLink] = row.querySelectorAll("a");
    runsLink.href = linkTo("", { view: "finished", schedule: name });
    tubeLink.href = linkTo(tube);
    if (job) jobLink.href = linkTo(jobTube || "", { job });
    else jobLink.removeAttribute("href");
  });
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
