// The finished jobs that the history has, the newest first. A search also lists the matches in every other state.

import { $, drawRows, fill, setText } from "./page_draw.js";
import { JobList, drawJobs, findJobs } from "./page_job_list.js";
import { linkTo, selectors } from "./page_links.js";
import { api, view } from "./page_state.js";
import { count, describeJob, endOf, timeOfDay } from "./page_text.js";

const UNFINISHED_SHOWN = 5; // each of the failed, the retrying and the other jobs

let search = null; // the latest one for unfinished jobs

const isNarrowed = () => Boolean(view.grep || view.schedule || view.group);

function drawRow(row, job) {
  const [end, ended] = [endOf(job), timeOfDay(job.ended_ms)];
  const steps = (name) => job.timeline.filter(({ step }) => step === name).length;
  const attempts = Math.max(job.reserves, steps("reserved")); // a redrive resets the count
  const earlier = !job.error && steps("error") ? `The last attempt reported no error, after ${count(steps("error"), "error")}.` : "";
  fill(row, { ...describeJob(job), tube: job.tube, attempts, earlier, state: end, ended, summary: `${job.tube} · ${end} · ${ended}` });
  row.querySelector(".name a").href = linkTo(job.tube, { view: "finished", ...selectors() });
}

function drawUnfinishedRow(row, job) {
  const state = job.failure?.condition ?? job.state;
  const attempts = job.failure?.attempts ?? job.reserves;
  fill(row, { ...describeJob(job), tube: job.tube, attempts, earlier: "", state, ended: "–", summary: `${job.tube} · ${state}` });
  row.querySelector(".name a").href = linkTo(job.tube, selectors());
}

// Finds the jobs that wait or run, and have not failed.
async function findOthers(query, isWanted) {
  let found = { jobs: [], next_tube: "", next: 0 };
  do {
    const part = await api("GET", "unfinished", { ...query, filter: found.next_tube, from: found.next, partial: 1 });
    found = { ...part, jobs: found.jobs.concat(part.jobs) };
  } while (found.next_tube && found.jobs.length <= UNFINISHED_SHOWN && isWanted());
  const tubes = new Set(found.jobs.slice(UNFINISHED_SHOWN).map((job) => job.tube));
  const notes = [...tubes].map((tube) => ({ text: `More in ${tube} ›`, href: linkTo(tube, selectors()) }));
  if (found.next_tube && !view.tube) notes.push({ text: `The search stopped at the tube ${found.next_tube}. Narrow it to see later tubes.`, tone: "quiet" });
  return { jobs: found.jobs, notes };
}

async function findFailures(condition, query, isWanted) {
  const { jobs } = await findJobs("jobs", { ...query, condition, order: "newest" }, UNFINISHED_SHOWN + 1, isWanted);
  const more = { text: `More ${condition} jobs ›`, href: linkTo(view.tube, { view: condition, ...selectors() }), tone: condition };
  return { jobs, notes: jobs.length > UNFINISHED_SHOWN ? [more] : [] };
}

function drawUnfinished(jobs, notes) {
  drawJobs($("unfinished-job-rows"), "finished-job-row", jobs, drawUnfinishedRow);
  drawRows($("unfinished"), "unfinished-link", notes, (note) => note.text, (row, { text, href, tone = "" }) => {
    setText(row, text);
    row.className = tone;
    if (href) row.href = href;
  });
}

// A job that the history lacks may have failed, or may still wait or run, so a search also looks there.
async function searchUnfinished() {
  const query = { ...selectors(), kind: 0, tube: view.tube };
  const mine = (search = { changes: view.changes });
  const isWanted = () => search === mine && view.name === "finished";
  const searches = [findFailures.bind(null, "failed"), findFailures.bind(null, "retrying"), ...(view.since || view.until ? [] : [findOthers])];
  const [jobs, notes] = [new Map(), []]; // a job can change its state between two searches
  setText($("finished-title"), `${isNarrowed() ? "Matching" : "Finished"} jobs${view.tube && ` of ${view.tube}`}`);
  for (const find of isNarrowed() ? searches : []) {
    drawUnfinished([...jobs.values()], [...notes, { text: "Searching…", tone: "quiet" }]);
    const found = await find(query, isWanted).catch(({ message }) => ({ jobs: [], notes: [{ text: `The search is incomplete. ${message}`, tone: "bad" }] }));
    if (!isWanted()) return;
    found.jobs.slice(0, UNFINISHED_SHOWN).forEach((job) => jobs.set(job.id, job));
    notes.push(...found.notes);
  }
  const none = `No unfinished job matches.${view.grep && " Errors are searched only in failed, retrying and finished jobs."}${view.schedule && " A schedule's jobs are found only in a tube with the policy keep."}`;
  if (isNarrowed() && !jobs.size && !notes.length) notes.push({ text: none, tone: "quiet" });
  drawUnfinished([...jobs.values()], notes);
}

// Under traffic, rows would move too fast to be read or clicked.
const list = new JobList("finished-", drawRow, { request: "finished", noun: "finished job", isStill: true, onSearch: searchUnfinished });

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

$("finished-refresh").onclick = restart;

export default {
  id: "finished",
  needsPeriod: true,
  isShown: () => view.name === "finished",
  enter() {
    setText($("finished-note"), "");
    restart();
  },
  // The cluster may be healthy although its history cannot be read.
  load: () => list.load().catch((error) => error),
  draw({ namespace }, page) {
    if (search.changes !== view.changes) searchUnfinished();
    const hasFailed = page instanceof Error;
    list.draw(hasFailed ? null : page, hasFailed ? page.message : `No finished jobs${view.since || view.until ? " in this period" : ""}.`);
    setText($("finished-note"), hasFailed ? "" : describeHistory(page, namespace));
  },
};
