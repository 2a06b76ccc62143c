// The top of the first page: the tubes whose jobs wait, with the server's diagnosis, or how to put a first job.

import { $, drawRows, fill, setText } from "./page_draw.js";
import { linkTo } from "./page_links.js";
import { view } from "./page_state.js";
import { count } from "./page_text.js";

/** @type {Record<string, string>} */
const TABS = { failed: "Failed jobs", retrying: "Retrying jobs" };

/** @param {HTMLElement} row @param {Tube} tube */
function drawConcern(row, { name, label, diagnosis: { state, job, facts, advice } }) {
  fill(row, { name, label, facts, advice, link: job ? `Job ${job}` : TABS[state] ?? "Open" });
  row.querySelector("a").href = linkTo(name);
  row.lastElementChild.setAttribute("href", linkTo(name, { job, view: state in TABS && state }));
}

/** @param {Overview} overview */
function drawWelcome({ total, cluster, namespace }) {
  $("welcome").hidden = ["ready", "reserved", "delayed", "failed", "puts", "runs_per_hour"].some((key) => total[key]);
  const proxy = !namespace && cluster?.proxy; // a namespace has a listener of its own
  const flags = namespace ? ` --namespace ${namespace}` : proxy ? ` --proxy ${proxy}` : "";
  fill($("welcome"), { address: proxy || "your proxy", command: `coolbeans put emails hello${flags}` });
}

/**
 * @param {HTMLElement} line
 * @param {FirstOfMany} found
 * @param {string} noun
 * @param {(name: string, others: string) => string} describe
 */
function drawNotice(line, found, noun, describe) {
  line.hidden = !found;
  if (found) fill(line, { text: describe(found.first, found.count > 1 && count(found.count - 1, `other ${noun}`)) });
}

/** @param {string} name @param {string} others */
const blocked = (name, others) => `The schedule ${name} put no job when it was last due${others ? `, nor did ${others}` : ""}.`;
/** @param {string} name @param {string} others */
const failed = (name, others) => `A job of the schedule ${name} has failed for good${others ? `, as have those of ${others}` : ""}.`;
/** @param {string} name @param {string} others */
const paused = (name, others) => `Groups are paused in the tube ${name}${others ? `, and in ${others}` : ""}.`;

/** @type {View} */
export default {
  id: "attention",
  isShown: () => !view.name && !view.tube,
  draw(overview) {
    for (const [concern, list] of Object.entries({ trouble: $("troubles"), notice: $("notices") })) {
      const tubes = overview.concerns.filter(({ diagnosis }) => diagnosis.concern === concern);
      drawRows(list, "concern", tubes, (tube) => tube.name, drawConcern);
      list.parentElement.hidden = !tubes.length;
    }
    const troubles = overview.more_troubles;
    const notices = overview.more_concerns - troubles;
    setText($("more-troubles"), troubles ? `And ${count(troubles, "more tube")} in trouble; see the table below.` : "");
    setText($("attention-note"), notices ? `Jobs wait in ${count(notices, "more tube")}.` : "");
    drawNotice($("failed-schedules"), overview.failed_schedules, "schedule", failed);
    drawNotice($("blocked-schedules"), overview.blocked_schedules, "schedule", blocked);
    drawNotice($("paused-groups"), overview.tubes_with_paused_groups, "tube", paused);
    $("paused-groups").querySelector("a").href = linkTo(overview.tubes_with_paused_groups?.first ?? "");
    drawWelcome(overview);
  },
};
