// The finished jobs that the history has, the newest first.

import { $, drawRows, fill, setText } from "./page_draw.js";
import { JOBS_SHOWN, JobList, findJobs } from "./page_job_list.js";
import { linkTo, selectors } from "./page_links.js";
import { api, view } from "./page_state.js";
import { count, describeJob, endOf, timeOfDay } from "./page_text.js";

const WAITING_SHOWN = 5;

let search = null; // the latest one for unfinished jobs

function drawRow(row, job) {
  const [end, ended] = [endOf(job), timeOfDay(job.ended_ms)];
  const steps = (name) => job.timeline.filter(({ step }) => step === name).length;
  const attempts = Math.max(job.reserves, steps("reserved")); // a redrive resets the count
  const earlier = !job.error && steps("error") ? `The last attempt reported no error, after ${count(steps("error"), "error")}.` : "";
  fill(row, { ...describeJob(job), tube: job.tube, attempts, earlier, end, ended, summary: `${job.tube} · ${end} · ${ended}` });
  row.querySelector(".name a").href = linkTo(job.tube, { view: "finished", ...selectors() });
}

async function findWaiting(query, isWanted) {
  let found = { jobs: [], next_tube: "", next: 0 };
  do {
    const part = await api("GET", "unfinished", { ...query, filter: found.next_tube, from: found.next, partial: 1 });
    found = { ...part, jobs: found.jobs.concat(part.jobs) };
  } while (found.next_tube && found.jobs.length <= WAITING_SHOWN && isWanted());
  const links = found.jobs.slice(0, WAITING_SHOWN).map(({ id, state, tube }) => ({ text: `job ${id} is ${state} in ${tube} ›`, href: linkTo(tube, { job: id }) }));
  const other = found.jobs[WAITING_SHOWN];
  return other ? [...links, { text: `more in ${other.tube} ›`, href: linkTo(other.tube, selectors()) }] : links;
}

async function findFailures(condition, query, isWanted) {
  const { jobs, next } = await findJobs("jobs", { ...query, condition, order: "newest" }, JOBS_SHOWN, isWanted);
  const text = `${next ? "at least " : ""}${count(jobs.length, `${condition} job`)} ›`;
  return jobs.length ? [{ text, href: linkTo(view.tube, { view: condition, ...selectors() }) }] : [];
}

// A job that is missing here may have failed, or may still wait or run, so a search also looks there.
async function drawUnfinished() {
  const query = { ...selectors(), kind: 0, tube: view.tube };
  const mine = (search = {});
  const isWanted = () => search === mine && view.name === "finished";
  const searches = [findFailures.bind(null, "failed"), findFailures.bind(null, "retrying"), findWaiting];
  const links = [];
  $("unfinished").replaceChildren();
  for (const find of view.grep || view.schedule || view.group ? searches : []) {
    links.push(...(await find(query, isWanted).catch(({ message }) => [{ text: `unknown. ${message}`, href: location.hash }])));
    if (!isWanted()) return;
    drawRows($("unfinished"), "unfinished-link", links, (link) => link.text, (row, link) => {
      setText(row, `Not finished: ${link.text}`);
      row.href = link.href;
    });
  }
}

// Under traffic, rows would move too fast to be read or clicked.
const list = new JobList("finished-", drawRow, { request: "finished", isStill: true, onSearch: drawUnfinished });

function describeHistory({ jobs, kept_ms, complete_since_ms: since, history_recording: isRecording, history_problems: problems }, namespace) {
  const advice = `To record a tube's jobs, run: coolbeans policy set '${view.tube || "TUBE"}' keep=24h${namespace ? ` --namespace '${namespace}'` : ""}`;
  if (view.tube && !kept_ms) return `This tube has no history. ${advice}`;
  const state = isRecording ? `is complete since ${since ? timeOfDay(since + 999) : "the cluster's start"}` : "records nothing now";
  const complete = `${state}${problems ? ` (${problems})` : ""}.`;
  if (view.tube) return `The history ${complete}`;
  return `For tubes with the policy 'keep', the history ${complete}${jobs.length || view.grep ? "" : ` ${advice}`}`;
}

function restart() {
  list.restart();
  drawUnfinished();
}

$("finished-refresh").onclick = restart;

export default {
  id: "finished",
  isShown: () => view.name === "finished",
  enter() {
    setText($("finished-title"), `Finished jobs${view.tube && ` of ${view.tube}`}`);
    setText($("finished-note"), "");
    restart();
  },
  // The cluster may be healthy although its history cannot be read.
  load: () => list.load({}).catch((error) => error),
  draw({ namespace }, page) {
    const hasFailed = page instanceof Error;
    list.draw(hasFailed ? null : page, hasFailed ? page.message : "No finished jobs.");
    setText($("finished-note"), hasFailed ? "" : describeHistory(page, namespace));
  },
};
