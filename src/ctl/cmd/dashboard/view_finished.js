// The finished jobs that the history has, the newest first.

import { $, drawRows, fill, setText } from "./page_draw.js";
import { JOBS_SHOWN, JobList, findJobs } from "./page_job_list.js";
import { linkTo, selectors } from "./page_links.js";
import { view } from "./page_state.js";
import { count, describeJob, endOf, timeOfDay } from "./page_text.js";

let search = null; // the latest one for unfinished jobs

function drawRow(row, job) {
  const [end, ended] = [endOf(job), timeOfDay(job.ended_ms)];
  const steps = (name) => job.timeline.filter(({ step }) => step === name).length;
  const attempts = Math.max(job.reserves, steps("reserved")); // a redrive resets the count
  const earlier = !job.error && steps("error") ? `The last attempt reported no error, after ${count(steps("error"), "error")}.` : "";
  fill(row, { ...describeJob(job), tube: job.tube, attempts, earlier, end, ended, summary: `${job.tube} · ${end} · ${ended}` });
  row.querySelector(".name a").href = linkTo(job.tube, { view: "finished", ...selectors() });
}

// A job that is missing here has often failed, so a search also looks there.
async function drawUnfinished() {
  const query = { ...selectors(), kind: 0, tube: view.tube, order: "newest" };
  const mine = (search = {});
  const isWanted = () => search === mine && view.name === "finished";
  const links = [];
  $("unfinished").replaceChildren();
  for (const condition of view.grep || view.schedule || view.group ? ["failed", "retrying"] : []) {
    const { jobs = [], next } = await findJobs("jobs", { ...query, condition }, JOBS_SHOWN, isWanted).catch(() => ({}));
    if (!isWanted()) return;
    const text = `Not finished: ${next ? "at least " : ""}${count(jobs.length, `${condition} job`)} ›`;
    if (jobs.length) links.push({ text, href: linkTo(view.tube, { view: condition, ...selectors() }) });
    drawRows($("unfinished"), "unfinished-link", links, (link) => link.text, (row, link) => {
      setText(row, link.text);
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
