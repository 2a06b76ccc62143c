// A list of jobs with a search, pages and a bar of actions.

import { ACTIONS, actOn } from "./page_actions.js";
import { action } from "./page_dialogs.js";
import { $, drawRows, setText } from "./page_draw.js";
import { openJob } from "./page_job.js";
import { nameOfKind } from "./page_kinds.js";
import { go, linkWith, selectors } from "./page_links.js";
import { drawPager, pageNumber } from "./page_pages.js";
import { api, refresh, view } from "./page_state.js";
import { restsUntil } from "./page_tally.js";
import { count, describePeriod, number, visible } from "./page_text.js";

const JOBS_SHOWN = 25;
const STARTS_KEPT = 20; // limits the length of the address; before those pages, the user returns to the first

// The server searches for a short time in each request, so that it can serve other pages meanwhile.
/** @param {string} name @param {Parts} query @param {number} most @param {() => boolean} isWanted */
export async function findJobs(name, query, most, isWanted) {
  /** @type {{jobs: any[], next: number, undated?: number}} */
  let found = { jobs: [], next: query.from ?? 0 };
  do {
    const part = await api("GET", name, { ...query, from: found.next, partial: 1 });
    found = { ...part, jobs: found.jobs.concat(part.jobs), undated: (found.undated ?? 0) + (part.skipped_unknown_time ?? 0) };
  } while (found.next && found.jobs.length < most && isWanted());
  return found;
}

/** @param {Element} parent @param {string} template @param {Job[]} jobs @param {(row: HTMLElement, job: Job) => void} drawRow */
export function drawJobs(parent, template, jobs, drawRow) {
  drawRows(parent, template, jobs, (job) => job.id, (row, job) => {
    drawRow(row, job);
    row.querySelector(".group").setAttribute("href", linkWith({ tube: job.tube ?? view.tube, group: job.group }));
    row.title = `${job.type ?? ""} ${visible(job.arguments)}`.trim();
    row.className = job.failure?.condition ?? job.state;
    row.onclick = (event) => {
      if (!(/** @type {Element} */ (event.target).matches("a"))) action(() => openJob(job.id))();
    };
  });
}

// Returns what the selection has kept out of a list, for an answer of "nothing".
/** @param {string} state */
function describeLimits(state) {
  const limits = [
    state && state !== "any" && `that are ${state}`,
    view.tube && `of ${view.tube}`,
    view.group && `in the group ${visible(view.group)}`,
    view.schedule && `from the schedule ${view.schedule}`,
    view.kind && "of the selected kind",
    describePeriod(view),
  ].filter(Boolean);
  return limits.length ? `Only jobs ${limits.join(", ")} were searched.` : "";
}

export class JobList {
  #restsUntil = 0; // `view.found` is reused until then
  note = ""; // for the prompts

  // The ids of the list's elements begin with `prefix`. A list that `isStill` loads only once, as a search does.
  // `narrow` returns what the view adds to the selection in the address. `unsearched` says what a search leaves out.
  /**
   * @param {string} prefix
   * @param {(row: HTMLElement, job: Job) => void} drawRow
   * @param {{request?: string, noun?: string, unsearched?: string, isStill?: boolean, narrow?: () => JobSelection}} options
   */
  constructor(prefix, drawRow, { request = "jobs", noun = "job here", unsearched = "", isStill = false, narrow = () => ({}) }) {
    this.prefix = prefix;
    this.drawRow = drawRow;
    this.options = { request, noun, unsearched, isStill, narrow };
    const grep = this.#grep();
    grep.onkeydown = (event) => {
      if (event.key !== "Enter") return;
      view.changes++; // the same search runs again
      view.found = null;
      this.change({});
      refresh();
    };
    // A search reads every body, so typing alone starts none. Nor does leaving the field, which would move the buttons.
    grep.oninput = () => !grep.value && view.grep && this.change({});
    for (const button of this.#buttons()) {
      button.onclick = action(async () => {
        if (grep.value !== view.grep) this.change({});
        const address = linkWith({});
        const outcome = await actOn(button.value, this.#selection(), this.note);
        if (outcome && view.page && address === linkWith({})) go(address, { replaces: true });
        return outcome;
      });
    }
  }

  #grep() {
    return /** @type {HTMLInputElement} */ (this.#part("grep"));
  }

  #buttons() {
    return [...(this.#part("actions")?.querySelectorAll("button") ?? [])];
  }

  // The list and its buttons have no other source for their jobs.
  /** @returns {JobSelection} */
  #selection() {
    return { ...selectors(), ...this.options.narrow(), tube: view.tube };
  }

  /** @param {string} name */
  #part(name) {
    return $(this.prefix + name);
  }

  // Goes to the first page of the changed selection, with the text that the user has typed.
  /** @param {Parts} changes */
  change(changes) {
    const grep = this.#grep();
    if (grep.value !== view.grep) grep.value = grep.value.trim();
    go(linkWith({ grep: grep.value, ...changes }));
  }

  restart() {
    this.#grep().value = view.grep;
    view.found = null;
    this.draw(null, "Loading…");
  }

  /** @param {string} order */
  load(order = "oldest") {
    const { request, isStill } = this.options;
    const query = { ...this.#selection(), order, from: view.from.split(".").at(-1) || 0 };
    if (!isStill && !view.grep && !view.kind && !view.schedule && !view.since && !view.until) return api("GET", request, query);
    const began = performance.now();
    if (view.found && (isStill || view.grep || began < this.#restsUntil)) return view.found;
    const isWanted = () => view.found === found;
    /** @type {Promise<JobPage>} */
    const found = (view.found = findJobs(request, query, JOBS_SHOWN, isWanted).then((page) => {
      this.#restsUntil = restsUntil(began);
      return page;
    }, (error) => {
      view.found = null;
      throw error;
    }));
    return found;
  }

  #drawScope() {
    const { group, schedule, kind } = view;
    const scope = [group && `Group ${visible(group)}`, schedule && `Schedule ${schedule}`, kind && nameOfKind(kind)];
    setText(this.#part("scope"), scope.filter(Boolean).join(", "));
    this.#part("scope").setAttribute("href", linkWith({ group: "", schedule: "", kind: "" }));
  }

  /** @param {JobPage} page @param {number} total */
  #drawPages({ jobs, next }, total) {
    const [page, starts] = [pageNumber(), view.from.split(".").filter(Boolean)];
    const hasPrevious = starts.length > 1 && page > 2;
    const previous = hasPrevious ? { page: page - 1, from: starts.slice(0, -1).join(".") } : { page: "", from: "" };
    const following = { page: page + 1, from: [...starts, next].slice(-STARTS_KEPT).join(".") };
    const isNarrowed = Object.values(selectors()).some(Boolean);
    let text = `Page ${number(page)}`;
    if (jobs.length) text += next ? "; more jobs follow" : ", the last";
    if (total && !isNarrowed) text = `Page ${number(page)} · ${count(total, "job")} in all`;
    if (!starts.length && !next) text = jobs.length ? count(jobs.length, "job") : "";
    setText(this.#part("previous"), hasPrevious || page <= 2 ? "Previous" : "First page");
    drawPager(this.#part("pages"), text, starts.length ? previous : null, next ? following : null);
  }

  // `total` is the number of jobs that the list has without selectors, if that is known.
  /** @param {JobPage} page @param {string} whenEmpty @param {number} total */
  draw(page, whenEmpty, total = 0) {
    const { jobs = [], next = 0, undated = 0 } = page ?? {};
    const { noun, unsearched, isStill } = this.options;
    const selection = this.#selection();
    drawJobs(this.#part("job-rows"), `${this.prefix}job-row`, jobs, this.drawRow);
    const nothing = [`No ${view.from && "further "}${noun} contains “${view.grep}”.`, describeLimits(selection.condition ?? selection.state), unsearched];
    const none = page && view.grep ? nothing.filter(Boolean).join(" ") : whenEmpty;
    const some = view.grep && !isStill ? "Search results do not refresh. Press Enter to search again." : "";
    const skipped = undated ? ` The list omits ${count(undated, "job")} whose time of failure is unknown.` : "";
    setText(this.#part("jobs-note"), (jobs.length ? some : none) + skipped);
    for (const button of this.#buttons()) {
      Object.assign(button, { hidden: !ACTIONS[button.value].appliesTo(selection), disabled: !page });
    }
    this.#drawScope();
    this.#drawPages({ jobs, next }, total);
  }
}
