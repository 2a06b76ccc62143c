// Names the kinds of failures, which an address and a selection know only by number.

import { api } from "./page_state.js";
import { CAUSES, errorLine, shortType, visible } from "./page_text.js";

/** @type {Map<string, string>} */
const names = new Map();

// Returns the two parts of a kind's name. The second can be empty.
/** @param {Kind} kind @param {boolean} isByGroup */
export function partsOfKind(kind, isByGroup) {
  if (isByGroup) return [visible(kind.group) || "No group", ""];
  const withoutText = `${CAUSES[kind.cause] ?? "failed"}${kind.may_lack_error ? "; the history is incomplete, so error texts may be missing" : ""}`;
  const cause = kind.error ? `${errorLine(kind.error)}${kind.varies ? " (and similar)" : ""}` : withoutText;
  return kind.type ? [shortType(kind), cause] : [cause, ""];
}

// Returns the kinds of these jobs, the largest first.
/** @param {Failure[]} jobs @param {"by_error" | "by_group"} key */
export function kindsOf(jobs, key) {
  /** @type {Map<number, Kind>} */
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

// Remembers the name of the kind `id`, if one of these jobs has it.
/** @param {string} id @param {Failure[]} jobs */
export function learnKind(id, jobs) {
  for (const key of /** @type {const} */ (["by_error", "by_group"])) {
    const [kind] = kindsOf(jobs.filter((job) => String(job[key]) === id), key);
    if (kind) names.set(id, `${key === "by_group" ? "Group " : ""}${partsOfKind(kind, key === "by_group").filter(Boolean).join(", ")}`);
  }
}

/** @param {string} id */
export const nameOfKind = (id) => names.get(id) ?? "One kind of failure";

// Returns the name of a selection's kind. The selection must have a job.
/** @param {JobSelection} selection */
export async function findNameOfKind(selection) {
  let from = 0;
  while (!names.has(selection.kind)) {
    const { jobs, next } = await api("GET", "failures", { ...selection, from, partial: 1 });
    learnKind(selection.kind, jobs);
    if (!(from = next)) break;
  }
  return nameOfKind(selection.kind);
}
