// Counts the failed or the retrying jobs by their type and error, or by their group, and retries those of one kind.

import { actOn } from "./page_actions.js";
import { action } from "./page_dialogs.js";
import { $, drawRows, fill, setText } from "./page_draw.js";
import { findJobs } from "./page_job_list.js";
import { linkTo, onControl, period } from "./page_links.js";
import { refresh, view } from "./page_state.js";
import { CAUSES, errorLine, number, shortType, visible } from "./page_text.js";

const JOBS_COUNTED = 10000;
const KINDS_SHOWN = 5;
const KINDS_MAX = 200; // after "Show more"
const REST_MIN_MS = 3000;
const REST_FACTOR = 20; // counting reads every body, so it rests this many times as long as it took

let selection = {}; // that is counted
let shown = KINDS_SHOWN;
let counted = null; // {page, error, changes, restsUntil}

// It runs beside the other views, which must not wait for it.
function countAgain() {
  const began = performance.now();
  const mine = (counted = { page: counted?.page, changes: view.changes, restsUntil: Infinity });
  findJobs("failures", selection, JOBS_COUNTED, () => counted === mine && view.name === selection.condition)
    .then((page) => (mine.page = page), (error) => (mine.error = error))
    .then(() => {
      mine.restsUntil = performance.now() + Math.max(REST_MIN_MS, REST_FACTOR * (performance.now() - began));
      refresh();
    });
}

function kindsOf(jobs, key) {
  const kinds = new Map();
  for (const job of jobs) {
    if (!kinds.has(job[key])) kinds.set(job[key], { ...job, kind: job[key], jobs: 0, varies: false });
    const kind = kinds.get(job[key]);
    kind.jobs++;
    kind.varies ||= job.error !== kind.error;
    kind.can_redrive ||= job.can_redrive;
    kind.may_lack_error ||= job.may_lack_error;
  }
  return [...kinds.values()].sort((a, b) => b.jobs - a.jobs);
}

function drawKind(row, kind) {
  const withoutText = `${CAUSES[kind.cause] ?? "failed"}${kind.may_lack_error ? "; the history is incomplete, so error texts may be missing" : ""}`;
  const cause = kind.error ? `${errorLine(kind.error)}${kind.varies ? " (and similar)" : ""}` : withoutText;
  const isByGroup = $("kinds-by").value === "by_group";
  const name = isByGroup ? visible(kind.group) || "No group" : shortType(kind) || cause;
  const error = !isByGroup && kind.type ? cause : "";
  const link = linkTo(view.tube, { view: view.name, kind: kind.kind, ...period() });
  fill(row, { jobs: number(kind.jobs), name, error, tube: kind.owner });
  row.firstElementChild.className = view.name;
  row.title = `${name} ${error}`;
  row.setAttribute("aria-current", String(kind.kind) === view.kind);
  row.querySelector("a").href = link;
  row.onclick = (event) => event.target.matches("a, button") || (location.hash = link);
  Object.assign(row.querySelector("button"), {
    disabled: view.name === "failed" && !kind.can_redrive,
    onclick: action(() => actOn("retry", { ...selection, kind: kind.kind }, [name, error].filter(Boolean).join(", "))),
  });
}

function draw() {
  const { jobs = [], next } = counted?.page ?? {};
  const kinds = kindsOf(jobs, $("kinds-by").value);
  $("kinds").hidden = !jobs.length && !counted?.error;
  setText($("kinds-column"), $("kinds-by").value === "by_group" ? "Group" : "Type and error");
  drawRows($("kind-rows"), "kind-row", kinds.slice(0, shown), (kind) => kind.kind, drawKind);
  $("kinds-more").hidden = kinds.length <= shown || shown === KINDS_MAX;
  const notes = [
    counted?.error?.message,
    kinds.length > shown && `These are the largest ${shown} of ${number(kinds.length)}.`,
    next && `The newest ${number(jobs.length)} jobs are counted; Retry also takes the older ones.`,
  ];
  setText($("kinds-note"), notes.filter(Boolean).join(" "));
}

$("kinds-by").onchange = onControl;
$("kinds-more").onclick = () => {
  shown = KINDS_MAX;
  draw();
};

export default {
  id: "kinds",
  needsPeriod: true,
  isShown: () => view.name === "failed" || view.name === "retrying",
  enter() {
    // A click on a kind changes the address, but not the counts.
    const wanted = { tube: view.tube, condition: view.name, ...period() };
    if (JSON.stringify(wanted) !== JSON.stringify(selection) || !view.kind) counted = null;
    selection = wanted;
    draw();
  },
  draw() {
    const isOutdated = counted && performance.now() > counted.restsUntil;
    if (!counted || counted.changes !== view.changes || isOutdated) countAgain();
    draw();
  },
};
