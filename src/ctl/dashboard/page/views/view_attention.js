// The top of the first page: the tubes whose jobs wait, with the server's diagnosis, or how to put a first job.

import { $, drawRows, fill, setText } from "./page_draw.js";
import { linkTo } from "./page_links.js";
import { view } from "./page_state.js";
import { count } from "./page_text.js";

const TABS = { failed: "Failed jobs", retrying: "Retrying jobs" };

function drawConcern(row, { name, label, diagnosis: { state, job, facts, advice } }) {
  fill(row, { name, label, facts, advice, link: job ? `Job ${job}` : TABS[state] ?? "Open" });
  row.querySelector("a").href = linkTo(name);
  row.lastElementChild.href = linkTo(name, { job, view: state in TABS && state });
}

function drawWelcome({ total, cluster, namespace }) {
  $("welcome").hidden = ["ready", "reserved", "delayed", "failed", "puts", "runs_per_hour"].some((key) => total[key]);
  const proxy = !namespace && cluster?.proxy; // a namespace has a listener of its own
  const flags = namespace ? ` --namespace ${namespace}` : proxy ? ` --proxy ${proxy}` : "";
  fill($("welcome"), { address: proxy || "your proxy", command: `coolbeans put emails hello${flags}` });
}

function drawSchedules(line, found, describe) {
  line.hidden = !found;
  if (found) fill(line, { text: describe(found.first, found.count > 1 && count(found.count - 1, "other schedule")) });
}

const blocked = (name, others) => `The schedule ${name} put no job when it was last due${others ? `, nor did ${others}` : ""}.`;
const failed = (name, others) => `A job of the schedule ${name} has failed for good${others ? `, as have those of ${others}` : ""}.`;

export default {
  id: "attention",
  isShown: () => !view.name && !view.tube,
  draw(overview) {
    for (const [concern, list] of [["trouble", $("troubles")], ["notice", $("notices")]]) {
      const tubes = overview.concerns.filter(({ diagnosis }) => diagnosis.concern === concern);
      drawRows(list, "concern", tubes, (tube) => tube.name, drawConcern);
      list.parentElement.hidden = !tubes.length;
    }
    const troubles = overview.more_troubles;
    const notices = overview.more_concerns - troubles;
    setText($("more-troubles"), troubles ? `And ${count(troubles, "more tube")} in trouble; see the table below.` : "");
    setText($("attention-note"), notices ? `Jobs wait in ${count(notices, "more tube")}.` : "");
    drawSchedules($("failed-schedules"), overview.failed_schedules, failed);
    drawSchedules($("blocked-schedules"), overview.blocked_schedules, blocked);
    drawWelcome(overview);
  },
};
