// The finished jobs that the history has, the newest first. A search also lists the matches in every other state.

import { $, drawRows, fill, setText } from "./page_draw.js";
import { JobList, drawJobs, findJobs } from "./page_job_list.js";
import { linkTo, linkWith, selectors } from "./page_links.js";
import { refresh, view } from "./page_state.js";
import { count, describeJob, endOf, timeOfDay } from "./page_text.js";

const UNFINISHED_SHOWN = 5; // each of the failed, the retrying and the other jobs

/** @type {{changes: number}} */
let search = null; // the latest one for unfinished jobs
let absence = { grep: "", text: "" };

// Keeps the reason that no job has the ID `grep`, in case that no job contains that number either.
/** @param {string} grep @param {string} text */
export const noteAbsence = (grep, text) => (absence = { grep, text });

const isNarrowed = () => Boolean(view.grep || view.schedule || view.group);

/** @param {HTMLElement} row @param {Job} job */
function drawRow(row, job) {
  const [end, ended] = [endOf(job), timeOfDay(job.ended_ms)];
  const steps = (/** @type {string} */ name) => job.timeline.filter(({ step }) => step === name).length;
  const attempts = Math.max(job.reserves, steps("reserved")); // a redrive resets the count
  const earlier = !job.error && steps("error") ? `The last attempt reported no error, after ${count(steps("error"), "error")}.` : "";
  fill(row, { ...describeJob(job), tube: job.tube, attempts, earlier, state: end, ended, summary: `${job.tube} · ${end} · ${ended}` });
  row.querySelector(".name a").setAttribute("href", linkWith({ tube: job.tube, more: "" }));
}

/** @param {HTMLElement} row @param {Job} job */
function drawUnfinishedRow(row, job) {
  const state = job.failure?.condition ?? job.state;
  const attempts = job.failure?.attempts ?? job.reserves;
  fill(row, { ...describeJob(job), tube: job.tube, attempts, earlier: "", state, ended: "–", summary: `${job.tube} · ${state}` });
  row.querySelector(".name a").setAttribute("href", linkTo(job.tube, { ...selectors(), view: job.failure?.condition }));
}

// Finds the jobs that wait or run, and have not failed.
/** @param {Parts} query @param {() => boolean} isWanted */
async function findOthers(query, isWanted) {
  const from = Number(view.more) || 0;
  const { jobs } = await findJobs("unfinished", { ...query, from }, UNFINISHED_SHOWN + 1, isWanted);
  const rest = jobs.slice(UNFINISHED_SHOWN);
  /** @type {Note[]} */
  const notes = [...new Set(rest.map((job) => job.tube))].map((tube) => ({ text: `More in ${tube} ›`, href: linkTo(tube, selectors()) }));
  if (rest.length && !view.tube) notes.push({ text: "Search the later jobs ›", href: linkWith({ more: rest[0].id }) });
  if (from) notes.push({ text: "Earlier waiting jobs were not searched. Start again ›", href: linkWith({ more: "" }), tone: "quiet" });
  return { jobs, notes };
}

/**
 * @param {string} condition
 * @param {Parts} query
 * @param {() => boolean} isWanted
 * @returns {Promise<{jobs: Job[], notes: Note[]}>}
 */
async function findFailures(condition, query, isWanted) {
  const { jobs } = await findJobs("jobs", { ...query, condition, order: "newest" }, UNFINISHED_SHOWN + 1, isWanted);
  const more = { text: `More ${condition} jobs ›`, href: linkTo(view.tube, { view: condition, ...selectors() }), tone: condition };
  return { jobs, notes: jobs.length > UNFINISHED_SHOWN ? [more] : [] };
}

/** @param {Job[]} jobs @param {Note[]} notes */
function drawUnfinished(jobs, notes) {
  drawJobs($("unfinished-job-rows"), "finished-job-row", jobs, drawUnfinishedRow);
  drawRows($("unfinished"), "unfinished-link", notes, (note) => note.text, (row, { text, href, tone = "" }) => {
    setText(row, text);
    row.className = tone;
    if (href) row.setAttribute("href", href);
  });
}

// A job that the history lacks may have failed, or may still wait or run, so a search also looks there.
async function searchUnfinished() {
  const query = { ...selectors(), kind: "", tube: view.tube };
  const mine = (search = { changes: view.changes });
  const isWanted = () => search === mine && view.name === "finished";
  const hasPeriod = Boolean(view.since || view.until);
  const searches = [findFailures.bind(null, "failed"), findFailures.bind(null, "retrying"), ...(hasPeriod ? [] : [findOthers])];
  /** @type {Map<number, Job>} */
  const jobs = new Map(); // a job can change its state between two searches
  /** @type {Note[]} */
  const notes = [];
  setText($("finished-title"), `${isNarrowed() ? "Matching" : "Finished"} jobs${view.tube && ` of ${view.tube}`}`);
  for (const find of isNarrowed() ? searches : []) {
    drawUnfinished([...jobs.values()], [...notes, { text: "Searching…", tone: "quiet" }]);
    const found = await find(query, isWanted).catch(({ message }) => ({ jobs: /** @type {Job[]} */ ([]), notes: [{ text: `The search is incomplete. ${message}`, tone: "bad" }] }));
    if (!isWanted()) return;
    found.jobs.slice(0, UNFINISHED_SHOWN).forEach((job) => jobs.set(job.id, job));
    notes.push(...found.notes);
  }
  const none = `No ${hasPeriod ? "failed or retrying" : "unfinished"} job matches.${view.grep && " Errors are searched only in failed, retrying and finished jobs."}${view.schedule && " A schedule's jobs are found only in a tube with the policy keep."}`;
  if (isNarrowed() && !jobs.size && !notes.length) notes.push({ text: none, tone: "quiet" });
  if (isNarrowed() && hasPeriod) notes.push({ text: "A period leaves out waiting and running jobs. Search without it ›", href: linkWith({ since: "", until: "" }) });
  drawUnfinished([...jobs.values()], notes);
}

// Under traffic, rows would move too fast to be read or clicked.
const list = new JobList("finished-", drawRow, { request: "finished", noun: "finished job", unsearched: "The history has only the first 4 KiB of each body, so the rest was not searched.", isStill: true });

/** @param {FinishedPage} page @param {string} namespace */
function describeHistory({ jobs, kept_ms, complete_since_ms: since, history_recording: isRecording, history_problems: problems }, namespace) {
  const advice = `To record a tube's jobs, run: coolbeans policy set '${view.tube || "TUBE"}' keep=24h${namespace ? ` --namespace '${namespace}'` : ""}`;
  if (view.tube && !kept_ms) return `This tube has no history. ${advice}`;
  const state = isRecording ? `is complete since ${since ? timeOfDay(since + 999) : "the cluster's start"}` : "records nothing now";
  const complete = `${state}${problems ? ` (${problems})` : ""}.`;
  if (view.tube) return `The history ${complete}`;
  return `For tubes with the policy 'keep', the history ${complete}${jobs.length || isNarrowed() ? "" : ` ${advice}`}`;
}

function restart() {
  list.restart();
  searchUnfinished();
}

$("finished-refresh").onclick = () => {
  list.change({});
  restart();
  refresh();
};

/** @type {View} */
export default {
  id: "finished",
  needsPeriod: true,
  isShown: () => view.name === "finished",
  select() {
    setText($("finished-note"), "");
    restart();
  },
  // The cluster may be healthy although its history cannot be read.
  load: () => list.load().catch((/** @type {Error} */ error) => error),
  draw({ namespace }, page) {
    if (search.changes !== view.changes) searchUnfinished();
    const hasFailed = page instanceof Error;
    list.draw(hasFailed ? null : page, hasFailed ? page.message : `No finished jobs${view.since || view.until ? " in this period" : ""}.`);
    const isAbsent = view.grep === absence.grep && !page.jobs?.length && !$("unfinished-job-rows").children.length;
    setText($("finished-note"), hasFailed ? "" : `${describeHistory(page, namespace)} ${isAbsent ? absence.text : ""}`.trim());
  },
};
