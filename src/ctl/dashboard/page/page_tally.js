// A count over many jobs. It runs beside the views, which must not wait for it, and is repeated after a rest.

import { refresh, view } from "./page_state.js";

const REST_MIN_MS = 3000;
const REST_FACTOR = 20; // counting can read every body, so it rests this many times as long as it took

// Returns the time at which to repeat costly work that ends now.
/** @param {number} began */
export const restsUntil = (began) => performance.now() + Math.max(REST_MIN_MS, REST_FACTOR * (performance.now() - began));

/** @template T */
export class Tally {
  /** @type {T | null} */
  result = null;
  /** @type {Error | null} */
  error = null;
  /** @type {JobSelection} */
  selection = {};
  /** @type {{changes: number, restsUntil: number} | null} */
  #run = null;
  #count;

  /** @param {(selection: JobSelection, isWanted: () => boolean) => Promise<T>} count */
  constructor(count) {
    this.#count = count;
  }

  // Forgets the result, unless it is that of the same selection.
  /** @param {JobSelection} selection */
  select(selection) {
    if (JSON.stringify(selection) === JSON.stringify(this.selection)) return;
    Object.assign(this, { selection, result: null, error: null });
    this.#run = null;
  }

  // Counts again if the result is old, or the user has changed jobs.
  async update() {
    if (this.#run?.changes === view.changes && performance.now() < this.#run.restsUntil) return;
    const began = performance.now();
    const mine = (this.#run = { changes: view.changes, restsUntil: Infinity });
    const isWanted = () => this.#run === mine && view.name === this.selection.condition;
    const outcome = await this.#count(this.selection, isWanted).then((result) => ({ result, error: /** @type {Error} */ (null) }), (error) => ({ error }));
    if (isWanted()) Object.assign(this, outcome);
    mine.restsUntil = restsUntil(began);
    refresh();
  }
}
