// The finished jobs that the history has, the newest first.

import { $, fill, setText } from "./page_draw.js";
import { JobList } from "./page_job_list.js";
import { linkTo, selectors } from "./page_links.js";
import { view } from "./page_state.js";
import { describeJob, endOf, timeOfDay } from "./page_text.js";

function drawRow(row, job) {
  const [end, ended] = [endOf(job), timeOfDay(job.ended_ms)];
  fill(row, { ...describeJob(job), tube: job.tube, reserves: job.reserves, end, ended, summary: `${job.tube} · ${end} · ${ended}` });
  row.querySelector(".name a").href = linkTo(job.tube, { view: "finished", ...selectors() });
}

// Under traffic, rows would move too fast to be read or clicked.
const list = new JobList("finished-", drawRow, { request: "finished", isStill: true });

function describeHistory({ jobs, kept_ms, complete_since_ms: since }, namespace) {
  const advice = `To record a tube's jobs, run: coolbeans policy set '${view.tube || "TUBE"}' keep=24h${namespace ? ` --namespace '${namespace}'` : ""}`;
  if (view.tube && !kept_ms) return `This tube has no history. ${advice}`;
  const complete = `is complete since ${since ? timeOfDay(since + 999) : "the cluster's start"}.`;
  if (view.tube) return `The history ${complete}`;
  return `For tubes with the policy 'keep', the history ${complete}${jobs.length || view.grep ? "" : ` ${advice}`}`;
}

$("finished-refresh").onclick = () => list.restart();

export default {
  id: "finished",
  isShown: () => view.name === "finished",
  enter() {
    setText($("finished-title"), `Finished jobs${view.tube && ` of ${view.tube}`}`);
    setText($("finished-note"), "");
    list.restart();
  },
  // The cluster may be healthy although its history cannot be read.
  load: () => list.load({}).catch((error) => error),
  draw({ namespace }, page) {
    const hasFailed = page instanceof Error;
    list.draw(hasFailed ? null : page, hasFailed ? page.message : "No finished jobs.");
    setText($("finished-note"), hasFailed ? "" : describeHistory(page, namespace));
  },
};
