// The workers of one tube or of all: first their hosts, then each connection with its current jobs.

import { action } from "./page_dialogs.js";
import { $, drawRows, fill, setText } from "./page_draw.js";
import { openJob } from "./page_job.js";
import { api, view } from "./page_state.js";
import { count, number, time } from "./page_text.js";

/**
 * The reply of `GET workers`, and its rows.
 * @typedef {{id: number, tube: string, running_ms: number}} WorkerJob
 * @typedef {{address: string | null, host: string | null, proxy: string | null, state: "working" | "waiting" | "idle",
 *   tubes: string[], watching: number, jobs: WorkerJob[], reserved: number, runs: number | null, failures: number | null}} WorkerRow
 * @typedef {{host: string | null, workers: number, runs: number, failures: number, minute_runs: number, minute_failures: number}} HostRow
 * @typedef {{workers: WorkerRow[], has_more: boolean, unlisted: number,
 *   hosts: HostRow[] | null, hosts_window_ms: number, hosts_incomplete: boolean}} WorkerPage
 */

const TONES = { working: "reserved", waiting: "good", idle: "quiet" };

/** @type {(all: number, named: unknown[]) => string} */
const rest = (all, named) => (all > named.length ? ` and ${number(all - named.length)} more` : "");

/**
 * Returns the share of failed runs. It is rounded up, so that only a host without failures has 0%.
 * @param {number} failures
 * @param {number} runs
 */
const share = (failures, runs) => (runs ? `${Math.min(100, Math.ceil((100 * failures) / runs))}%` : "–");

/**
 * @param {HTMLElement} row
 * @param {HostRow} host
 */
function drawHost(row, host) {
  fill(row, {
    host: host.host ?? "unknown",
    workers: number(host.workers),
    runs: number(host.runs),
    failures: number(host.failures),
    share: share(host.failures, host.runs),
    minute: share(host.minute_failures, host.minute_runs),
  });
}

/** @param {WorkerPage} page */
function describeHosts({ hosts, hosts_window_ms, hosts_incomplete }) {
  if (!hosts) return "The runs of each host are unknown until the leader is upgraded to 0.10.0.";
  const period = `A host's figures cover the last ${count(hosts_window_ms / 60000, "minute")} and include closed connections; "now" is the last minute. A client's cover its whole connection.`;
  const limit = "There are too many hosts or tubes to show every host with all its runs.";
  return [hosts.length && period, hosts_incomplete && limit].filter(Boolean).join(" ");
}

/**
 * @param {HTMLElement} row
 * @param {[number, WorkerRow]} entry
 */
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
  drawRows(/** @type {HTMLElement} */ (row.querySelector("ul")), "worker-job", worker.jobs, (/** @type {WorkerJob} */ job) => job.id, drawJob);
}

/**
 * @param {HTMLElement} item
 * @param {WorkerJob} job
 */
function drawJob(item, job) {
  const button = /** @type {HTMLElement} */ (item.firstElementChild);
  setText(button, job.id);
  setText(/** @type {HTMLElement} */ (item.lastElementChild), `for ${time(job.running_ms)}`);
  item.title = job.tube;
  button.onclick = action(() => openJob(job.id));
}

/** @param {WorkerPage} page */
function describe({ workers, has_more, unlisted }) {
  const listed = has_more ? `These ${workers.length} have the most failures; 'coolbeans workers' lists all.` : "";
  const polling = unlisted ? `Not listed: ${count(unlisted, "polling worker")} without a job so far.` : "";
  const isElsewhere = view.tube && workers.some((worker) => !worker.tubes.includes(view.tube));
  const lately = isElsewhere ? `The list includes workers that have lately served ${view.tube}.` : "";
  return [listed, polling, lately].filter(Boolean).join(" ") || (workers.length ? "" : "No workers.");
}

/** @param {WorkerPage | null} page */
function drawWorkers(page) {
  const hosts = page?.hosts ?? [];
  $("hosts").hidden = !hosts.length;
  drawRows($("host-rows"), "host-row", hosts, (/** @type {HostRow} */ host) => host.host ?? "", drawHost);
  setText($("hosts-note"), page ? describeHosts(page) : "");
  const workers = (page?.workers ?? []).toSorted((a, b) => (b.failures ?? 0) - (a.failures ?? 0));
  drawRows($("worker-rows"), "worker-row", [...workers.entries()], (/** @type {[number, WorkerRow]} */ [place]) => place, drawWorker);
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
  /** @type {(overview: unknown, page: WorkerPage) => void} */
  draw: (_overview, page) => drawWorkers(page),
};
