// The actions on a list of jobs. The server counts its selection, and then changes exactly the counted jobs.

import { agrees } from "./page_dialogs.js";
import { $, setText } from "./page_draw.js";
import { findNameOfKind } from "./page_kinds.js";
import { linkWith } from "./page_links.js";
import { api } from "./page_state.js";
import { OUTSIDE_ADVICE, SYMFONY_ADVICE, count, describePeriod, number, visible } from "./page_text.js";

const TUBES_NAMED = 10;

// The keys are routes. `appliesTo` takes a selection.
/** @type {Record<string, {verbs: string[], counter: string, appliesTo: (s: JobSelection) => boolean, effect: string, none: string}>} */
export const ACTIONS = {
  retry: {
    verbs: ["Retry", "Retrying", "Retried"],
    counter: "retry-count",
    appliesTo: ({ state }) => state !== "reserved",
    effect: "Failed jobs become ready in the tubes that they came from, with their attempts reset. Retrying jobs run now. Other jobs stay.",
    none: "This list has no failed or retrying job.",
  },
  bury: {
    verbs: ["Bury", "Burying", "Buried"],
    counter: "bury-count",
    appliesTo: ({ state, condition }) => state !== "reserved" && state !== "buried" && condition !== "failed",
    effect: "No worker gets them until you retry them. Reserved jobs stay, and so do delayed ones that are not retrying.",
    none: "This list has no ready or retrying job.",
  },
  clear: {
    verbs: ["Delete", "Deleting", "Deleted"],
    counter: "count",
    appliesTo: ({ state, tube }) => state !== "reserved" && tube !== "",
    effect: "This cannot be undone. Reserved jobs and new ones stay.",
    none: "There is nothing to delete.",
  },
};

let clicks = 0;

// Returns a function that tells whether the user still waits for this click's prompt. A count can take seconds, and
// a late prompt would appear over another list, or replace the prompt that the user is about to confirm.
function watchClick() {
  const [click, address] = [++clicks, linkWith({})];
  return () => click === clicks && address === linkWith({}) && !document.querySelector("dialog[open]");
}

// The server counts for a short time in each request, so that it can serve other pages meanwhile.
/** @param {string} name @param {JobSelection} which @param {() => boolean} isWanted */
async function countJobs(name, which, isWanted) {
  /** @type {Counted} */
  let counted;
  do {
    counted = await api("GET", name, { ...which, list: counted?.list ?? 0, partial: 1 });
  } while (counted.has_more && isWanted());
  return counted;
}

// Works through the jobs that the server has counted, until the person stops it. Returns the outcome.
/** @param {string} name @param {Counted} counted @param {string} title @param {string} verb */
async function runBatches(name, { list, count: total }, title, verb) {
  let batch = { done: 0, has_more: true };
  let failure = "";
  setText($("working-title"), title);
  $("working").showModal();
  try {
    do {
      $("progress").value = batch.done / total;
      batch = await api("POST", name, { list });
    } while (batch.has_more && $("working").open);
  } catch (error) {
    failure = ` ${error.message}`;
  }
  $("working").close();
  return `${verb} ${batch.done < total ? `${number(batch.done)} of ` : ""}${count(total, "job")}.${failure}`;
}

/** @param {string[]} names */
function listTubes(names) {
  const more = names.length > TUBES_NAMED ? [count(names.length - TUBES_NAMED, "more tube")] : [];
  return new Intl.ListFormat("en").format([...names.slice(0, TUBES_NAMED), ...more]);
}

/** @param {JobSelection} selection @param {Counted} counted */
function describe({ state = "any", condition, grep, group, schedule }, counted) {
  const owners = Object.entries(counted.owners).sort((a, b) => b[1] - a[1]);
  const adjective = condition ?? (state === "any" ? "" : state);
  return [
    count(counted.count, `${adjective} job`.trim()),
    `of ${listTubes(owners.map(([name, n]) => (owners.length > 1 ? `${name}\u00a0(${number(n)})` : name)))}`,
    schedule && `from the schedule ${schedule}`,
    group && `in the group ${visible(group)}`,
    grep && `with “${grep}”`,
  ].filter(Boolean).join(" ");
}

// The page's figures for Ready and Delayed leave these out.
/** @param {Counted} counted */
function describeFailures({ dead_letters, retrying }) {
  const parts = [dead_letters && count(dead_letters, "dead letter"), retrying && count(retrying, "retrying job")].filter(Boolean);
  return parts.length ? `, including ${parts.join(" and ")}` : "";
}

// Counts the jobs, and changes them if the user agrees. Returns the outcome.
/** @param {string} name @param {JobSelection} selection @param {string} note */
export async function actOn(name, selection, note = "") {
  const { verbs: [verb, working, done], counter, effect, none } = ACTIONS[name];
  const isWanted = watchClick();
  const counted = await countJobs(counter, selection, isWanted);
  const kind = counted.count && selection.kind && `Only the jobs of this kind: ${await findNameOfKind(selection)}`;
  if (counted.has_more || !isWanted()) return;
  const unique = `This leaves out ${count(counted.skipped_unique, "job")} with a unique key, which a newer put may have matched.`;
  const outside = `This leaves out ${count(counted.skipped_outside, "dead letter")} that may be outside the namespace.`;
  const skipped = [
    counted.of_symfony && SYMFONY_ADVICE,
    counted.from_outside && OUTSIDE_ADVICE,
    counted.skipped_unique && unique,
    counted.skipped_outside && outside,
  ].filter(Boolean).join(" ");
  if (!counted.count) return `${skipped || none} ${note}`;
  const what = describe(selection, counted);
  const others = counted.tubes.filter((tube) => !Object.hasOwn(counted.owners, tube));
  const when = describePeriod(selection) && `Only the jobs that last failed ${describePeriod(selection)}.`;
  const details = [when, kind, note, others.length && `The dead letters are in ${listTubes(others)}.`, effect, skipped];
  if (await agrees(verb, what + (selection.condition ? "" : describeFailures(counted)), details.filter(Boolean).join("\n\n"))) {
    return runBatches(name, counted, `${working} ${what}`, done);
  }
}
