// A list of jobs with a search, pages and a bar of actions.

import { ACTIONS, actOn } from "./page_actions.js";
import { action } from "./page_dialogs.js";
import { $, drawRows, setText } from "./page_draw.js";
import { openJob } from "./page_job.js";
import { linkTo, onControl, period, selectors } from "./page_links.js";
import { api, view } from "./page_state.js";
import { count, visible } from "./page_text.js";

const JOBS_SHOWN = 25;
const REST_MIN_MS = 3000;
const REST_FACTOR = 20; // a narrowed list can read every job, so it rests this many times as long as it took

// The server searches for a short time in each request, so that it can serve other pages meanwhile.
export async function findJobs(name, query, most, isWanted) {
  let found = { jobs: [], next: query.from ?? 0 };
  do {
    const part = await api("GET", name, { ...query, from: found.next, partial: 1 });
    found = { ...part, jobs: found.jobs.concat(part.jobs), undated: (found.undated ?? 0) + (part.skipped_unknown_time ?? 0) };
  } while (found.next && found.jobs.length < most && isWanted());
  return found;
}

export function drawJobs(parent, template, jobs, drawRow) {
  drawRows(parent, template, jobs, (job) => job.id, (row, job) => {
    drawRow(row, job);
    row.querySelector(".group").href = linkTo(job.tube ?? view.tube, { view: view.name, group: job.group, ...period() });
    row.title = `${job.type ?? ""} ${visible(job.arguments)}`.trim();
    row.className = job.failure?.condition ?? job.state;
    row.onclick = (event) => {
      if (!event.target.matches("a")) action(() => openJob(job.id))();
    };
  });
}

export class JobList {
  #pages = [0]; // where each page begins, up to the one that is shown
  #next = 0; // where the page after that begins; 0: there is none
  #restsUntil = 0; // `view.found` is reused until then
  note = ""; // for the prompts

  // The ids of the list's elements begin with `prefix`. A list that `isStill` loads only once, as a search does.
  // `narrow` returns what the view adds to the selection in the address.
  constructor(prefix, drawRow, { request = "jobs", noun = "job here", isStill = false, onSearch = () => {}, narrow = () => ({}) } = {}) {
    Object.assign(this, { prefix, drawRow, request, noun, isStill, narrow });
    const grep = this.#part("grep");
    const search = () => {
      view.grep = grep.value;
      this.restart();
      onSearch();
    };
    grep.onkeydown = (event) => {
      if (event.key === "Enter") search();
    };
    // A search reads every body, so typing alone starts none.
    grep.onchange = () => grep.value !== view.grep && search();
    grep.oninput = () => !grep.value && view.grep && search();
    this.#part("next").onclick = () => this.#next && this.turnTo([...this.#pages, this.#next]);
    this.#part("previous").onclick = () => this.#pages.length > 1 && this.turnTo(this.#pages.slice(0, -1));
    for (const button of this.#buttons()) {
      button.onclick = action(async () => {
        const outcome = await actOn(button.value, this.#selection(), this.note);
        if (outcome) this.turnTo([0]);
        return outcome;
      });
    }
  }

  #buttons() {
    return this.#part("actions")?.children ?? [];
  }

  // The list and its buttons have no other source for their jobs.
  #selection() {
    return { ...selectors(), kind: view.kind || 0, ...this.narrow(), tube: view.tube };
  }

  #part(name) {
    return $(this.prefix + name);
  }

  turnTo(pages) {
    this.#pages = pages;
    this.#next = 0;
    view.found = null;
    onControl();
  }

  restart() {
    this.#part("grep").value = view.grep;
    const { grep, group, schedule, kind } = view;
    const scope = [group && `Group ${visible(group)}`, schedule && `Schedule ${schedule}`, kind && "One kind of failure"];
    setText(this.#part("scope"), scope.filter(Boolean).join(", "));
    this.#part("scope").href = linkTo(view.tube, { view: view.name, grep, ...period() });
    this.turnTo([0]);
    this.draw(null, "Loading…");
  }

  load(order = "oldest") {
    const query = { ...this.#selection(), order, from: this.#pages.at(-1) };
    if (!this.isStill && !view.grep && !view.kind && !view.schedule && !view.since && !view.until) return api("GET", this.request, query);
    const began = performance.now();
    if (view.found && (this.isStill || view.grep || began < this.#restsUntil)) return view.found;
    const isWanted = () => view.found === found;
    const found = (view.found = findJobs(this.request, query, JOBS_SHOWN, isWanted).then((page) => {
      this.#restsUntil = performance.now() + Math.max(REST_MIN_MS, REST_FACTOR * (performance.now() - began));
      return page;
    }, (error) => {
      view.found = null;
      throw error;
    }));
    return found;
  }

  draw(page, whenEmpty) {
    const { jobs = [], next = 0, undated = 0 } = page ?? {};
    drawJobs(this.#part("job-rows"), `${this.prefix}job-row`, jobs, this.drawRow);
    const none = page && view.grep ? `No ${this.noun} contains “${view.grep}”.` : whenEmpty;
    const some = view.grep && !this.isStill ? "Search results do not refresh. Press Enter to search again." : "";
    const skipped = undated ? ` The list omits ${count(undated, "job")} whose time of failure is unknown.` : "";
    setText(this.#part("jobs-note"), (jobs.length ? some : none) + skipped);
    for (const button of this.#buttons()) {
      Object.assign(button, { hidden: !ACTIONS[button.value].appliesTo(this.#selection()), disabled: !page });
    }
    this.#next = next;
    this.#part("next").disabled = !next;
    this.#part("previous").disabled = this.#pages.length === 1;
    this.#part("pages").hidden = !next && this.#pages.length === 1;
  }
}
