// What each namespace uses, with the largest first.

import { $, drawRows, fill, setText } from "./page_draw.js";
import { go, linkHere } from "./page_links.js";
import { api, view } from "./page_state.js";
import { count, number, size } from "./page_text.js";

const NEARLY_FULL = 0.9;

/** @param {number} cap @param {Format} format */
const ofCap = (cap, format) => (cap === null ? "" : `of ${format(cap)}`);

/** @param {HTMLElement} row @param {Namespace} namespace */
function drawNamespace(row, { name, jobs, max_jobs, bytes, max_bytes, tubes, connections, watches }) {
  const used = Math.max(jobs / (max_jobs ?? Infinity), bytes / (max_bytes ?? Infinity));
  fill(row, {
    name: name ?? "(no namespace)",
    problem: used >= 1 ? "full" : used >= NEARLY_FULL ? "nearly full" : "",
    jobs: number(jobs),
    "max-jobs": ofCap(max_jobs, number),
    bytes: size(bytes),
    "max-bytes": ofCap(max_bytes, size),
    tubes: number(tubes),
    connections: number(connections),
    watches: number(watches),
  });
}

$("namespaces-more").onclick = () => go(linkHere({ more: "all" }), { replaces: true });

/** @type {View} */
export default {
  id: "namespaces",
  isShown: () => !view.name && !view.tube,
  enter: () => ($("namespaces").hidden = true), // until some are known to exist
  load: () => api("GET", "namespaces", view.more ? { all: 1 } : {}),
  /** @param {Overview} _overview @param {{namespaces: Namespace[], omitted: number}} page */
  draw(_overview, { namespaces, omitted }) {
    const used = namespaces.filter(({ idle }) => !idle);
    const hasMore = omitted && used.length === namespaces.length; // idle ones come last
    $("namespaces").hidden = !used.some(({ name }) => name);
    drawRows($("namespace-rows"), "namespace-row", used, ({ name }) => name ?? "", drawNamespace);
    $("namespaces-more").hidden = !hasMore || Boolean(view.more);
    setText($("namespaces-note"), hasMore ? `Not shown: ${count(omitted, "smaller namespace")}.` : "");
  },
};
