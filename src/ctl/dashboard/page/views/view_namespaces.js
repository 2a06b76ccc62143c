// What each namespace uses, with the largest first.

import { $, drawRows, fill, setText } from "./page_draw.js";
import { api, view } from "./page_state.js";
import { count, number, size } from "./page_text.js";

const NEARLY_FULL = 0.9;

const ofCap = (cap, format) => (cap === null ? "" : `of ${format(cap)}`);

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

export default {
  id: "namespaces",
  isShown: () => !view.name && !view.tube,
  enter: () => ($("namespaces").hidden = true), // until some are known to exist
  load: () => api("GET", "namespaces"),
  draw(_overview, { namespaces, omitted }) {
    const used = namespaces.filter(({ idle }) => !idle);
    const hasMore = omitted && used.length === namespaces.length; // idle ones come last
    $("namespaces").hidden = !used.some(({ name }) => name);
    drawRows($("namespace-rows"), "namespace-row", used, ({ name }) => name ?? "", drawNamespace);
    setText($("namespaces-note"), hasMore ? `'coolbeans namespace list' also lists ${count(omitted, "smaller namespace")}.` : "");
  },
};
