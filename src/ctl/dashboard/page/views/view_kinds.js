// Counts the failed or the retrying jobs by their type and error, or by their group, and retries those of one kind.

import { actOn } from "./page_actions.js";
import { action } from "./page_dialogs.js";
import { $, drawRows, fill, setText } from "./page_draw.js";
import { findJobs } from "./page_job_list.js";
import { kindsOf, learnKind, partsOfKind } from "./page_kinds.js";
import { bindControl, go, linkHere, linkWith, selectors } from "./page_links.js";
import { view } from "./page_state.js";
import { Tally } from "./page_tally.js";
import { number } from "./page_text.js";

const JOBS_COUNTED = 10000;
const KINDS_SHOWN = 5; // until "Show more"
const KINDS_STEP = 200; // for each click on it

/** @type {Tally<{jobs: Failure[], next: number}>} */
const tally = new Tally((selection, isWanted) => findJobs("failures", selection, JOBS_COUNTED, isWanted));

const kindsShown = () => Math.max(KINDS_SHOWN, Number(view.more) || 0);

/** @param {HTMLElement} row @param {Kind} kind */
function drawKind(row, kind) {
  const [name, error] = partsOfKind(kind, view["kinds-by"] === "by_group");
  const id = String(kind.kind);
  const link = linkWith({ kind: id });
  fill(row, { jobs: number(kind.jobs), name, error, tube: kind.owner });
  row.firstElementChild.className = view.name;
  row.title = `${name} ${error}`;
  row.setAttribute("aria-current", String(id === view.kind));
  row.querySelector("a").href = link;
  row.onclick = (event) => /** @type {Element} */ (event.target).matches("a, button") || go(link);
  Object.assign(row.querySelector("button"), {
    disabled: view.name === "failed" && !kind.can_redrive,
    onclick: action(() => {
      learnKind(id, tally.result?.jobs ?? []);
      return actOn("retry", { ...tally.selection, kind: id });
    }),
  });
}

function draw() {
  const { jobs = [], next = 0 } = tally.result ?? {};
  const kinds = kindsOf(jobs, view["kinds-by"]);
  const shown = kindsShown();
  if (view.kind) learnKind(view.kind, jobs);
  $("kinds").hidden = !jobs.length && !tally.error;
  setText($("kinds-column"), view["kinds-by"] === "by_group" ? "Group" : "Type and error");
  drawRows($("kind-rows"), "kind-row", kinds.slice(0, shown), (kind) => kind.kind, drawKind);
  $("kinds-more").hidden = kinds.length <= shown;
  const notes = [
    tally.error?.message,
    kinds.length > shown && `These are the largest ${number(shown)} of ${number(kinds.length)}.`,
    next && `The newest ${number(jobs.length)} jobs are counted; Retry also takes the older ones.`,
  ];
  setText($("kinds-note"), notes.filter(Boolean).join(" "));
}

bindControl("kinds-by");
$("kinds-more").onclick = () => go(linkHere({ more: kindsShown() + KINDS_STEP }), { replaces: true });

/** @type {View} */
export default {
  id: "kinds",
  needsPeriod: true,
  isShown: () => view.name === "failed" || view.name === "retrying",
  enter: () => tally.select({}),
  select() {
    // The other kinds stay, so that the user can choose among them.
    tally.select({ ...selectors(), kind: "", tube: view.tube, condition: view.name });
    draw();
  },
  draw() {
    tally.update();
    draw();
  },
};
