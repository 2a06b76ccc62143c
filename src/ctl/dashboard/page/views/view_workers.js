// The workers of one tube or of all, with their current jobs.

import { action } from "./page_dialogs.js";
import { $, drawRows, fill, setText } from "./page_draw.js";
import { openJob } from "./page_job.js";
import { api, view } from "./page_state.js";
import { count, number, time } from "./page_text.js";

const TONES = { working: "reserved", waiting: "good", idle: "quiet" };

const rest = (all, named) => (all > named.length ? ` and ${number(all - named.length)} more` : "");

function drawWorker(row, [, worker]) {
  fill(row, {
    address: worker.host && worker.address ? worker.address.replace(/.*:/, () => `${worker.host}:`) : worker.host ?? worker.address ?? "unknown",
    proxy: worker.proxy ?? "–",
    state: worker.state,
    tubes: worker.tubes.join(", ") + rest(worker.watching, worker.tubes),
    runs: worker.runs === null ? "–" : number(worker.runs),
    failures: worker.failures === null ? "–" : number(worker.failures),
    more: rest(worker.reserved, worker.jobs),
  });
  row.className = TONES[worker.state];
  drawRows(row.querySelector("ul"), "worker-job", worker.jobs, (job) => job.id, (item, job) => {
    setText(item.firstElementChild, job.id);
    setText(item.lastElementChild, `for ${time(job.running_ms)}`);
    item.title = job.tube;
    item.firstElementChild.onclick = action(() => openJob(job.id));
  });
}

function describe({ workers, has_more, unlisted }) {
  const listed = has_more ? `These ${workers.length} have the most failures; 'coolbeans workers' lists all.` : "";
  const polling = unlisted ? `Not listed: ${count(unlisted, "polling worker")} without a job so far.` : "";
  const isElsewhere = view.tube && workers.some((worker) => !worker.tubes.includes(view.tube));
  const lately = isElsewhere ? `The list includes workers that have lately served ${view.tube}.` : "";
  return [listed, polling, lately].filter(Boolean).join(" ") || (workers.length ? "" : "No workers.");
}

function drawWorkers(page) {
  const workers = [...(page?.workers ?? [])].sort((a, b) => b.failures - a.failures); // a broken host comes first
  drawRows($("worker-rows"), "worker-row", [...workers.entries()], ([place]) => place, drawWorker);
  setText($("workers-note"), page ? describe(page) : "");
}

export default {
  id: "workers",
  isShown: () => view.name === "workers",
  enter() {
    setText($("workers-title"), `Workers${view.tube && ` of ${view.tube}`}`);
    drawWorkers(null);
  },
  load: () => api("GET", "workers", { tube: view.tube }),
  draw: (_overview, page) => drawWorkers(page),
};
