// The failed or the retrying jobs of one tube or of all, the newest first.

import { $, fill, setText } from "./page_draw.js";
import { JobList } from "./page_job_list.js";
import { linkWith } from "./page_links.js";
import { view } from "./page_state.js";
import { CAUSES, count, describeJob, describePeriod, number, time, timeOfDay } from "./page_text.js";

/** @type {Record<string, string>} */
const TITLES = { failed: "Failed jobs", retrying: "Retrying jobs" };
/** @type {Record<string, string>} */
const WHEN_EMPTY = {
  failed: "No failed jobs.",
  retrying: "No retrying jobs. With count-releases=errors or no, a job that was released with a delay counts only after an error text.",
};

// A group exists only within its tube, so its list lacks the dead letters that have left.
/** @param {Overview} overview */
function describeEmpty({ chosen }) {
  const letters = view.name === "failed" && view.group ? chosen?.failed_elsewhere : 0;
  if (view.from) return `No further ${view.name} jobs.`;
  if (!letters && (view.group || view.schedule || view.kind)) return `No ${view.name} job is in this selection.`;
  if (!letters && describePeriod(view)) return `No ${view.name} job has its last failure in this period.`;
  if (!letters) return WHEN_EMPTY[view.name];
  return `This list leaves out the tube's ${count(letters, "dead letter")} in other tubes. To find the group's, search all failed jobs for PATH=VALUE.`;
}

/** @param {Overview} overview */
function totalOf({ total, chosen }) {
  const figures = view.tube ? chosen : total;
  if (view.name === "retrying") return figures?.retrying;
  return figures && figures.failed + (view.tube ? figures.failed_elsewhere : 0);
}

const list = new JobList("failure-", (row, job) => {
  const { attempts, cause, ago_ms, origin } = job.failure;
  const when = job.failed_ms ? timeOfDay(job.failed_ms) : `${time(ago_ms)} ago`;
  const last = [CAUSES[cause], ago_ms && when].filter(Boolean).join(", ");
  const next = job.state === "delayed" ? `in ${time(job.left_ms)}` : "";
  fill(row, {
    ...describeJob(job),
    tube: job.tube,
    origin: origin ?? "–",
    attempts: number(attempts),
    last,
    next: next || "–",
    summary: [origin ? `${origin} → ${job.tube}` : job.tube, count(attempts, "attempt"), last, next && `next run ${next}`].filter(Boolean).join(" · "),
  });
  // A dead letter has another kind in the tube that it is in.
  row.querySelector(".name a").setAttribute("href", linkWith({ tube: job.tube, ...(origin && { kind: "" }) }));
}, { narrow: () => ({ condition: view.name }) });

/** @type {View} */
export default {
  id: "failures",
  needsPeriod: true,
  isShown: () => view.name in TITLES,
  enter() {
    setText($("failures-title"), `${TITLES[view.name]}${view.tube && ` of ${view.tube}`}`);
    $("failures").className = view.name;
  },
  select: () => list.restart(),
  load: () => list.load("newest"),
  draw: (overview, page) => list.draw(page, page ? describeEmpty(overview) : "", totalOf(overview)),
};
