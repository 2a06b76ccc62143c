// What the page shows now, and its requests to the server (dashboard_api.c).

const SLOW_MS = 3000; // a later answer shows that the cluster may be in trouble

// The parts of the address come first; see page_links.js.
/** @type {ViewState} */
export const view = {
  name: "", // of the tab; the tubes have none
  tube: "", // the chosen tube's name
  grep: "", // the text that jobs are searched for
  group: "", // these three also narrow a list of jobs
  schedule: "",
  kind: "", // of failures
  since: "", // these two select jobs by time, in Unix seconds that are both included
  until: "",
  page: "",
  from: "",
  more: "", // how far the user has extended a list that has no pages
  job: "", // the id of the job that is open
  periodProblem: "", // while the period is invalid, no job is selected
  changes: 0, // counts the user's actions
  found: null, // the promise of that search's page, which is too costly to load every second
  user: {},
  clockError: 0, // of the browser, against the server
};

export const serverTime = () => Date.now() - view.clockError;

// The times of each route's last two answers. One slow answer is a failover; two are a large cluster.
/** @type {Map<string, number[]>} */
const took = new Map();

// Returns why a request has failed. A reverse proxy's error is a whole page.
/** @param {Response} response */
export async function errorOf(response) {
  const isOwn = response.headers.get("Content-Type")?.startsWith("text/plain");
  const text = isOwn ? await response.text() : `the request failed with HTTP status ${response.status}.`;
  return new Error(text.charAt(0).toUpperCase() + text.slice(1), { cause: response.status });
}

/** @param {string} method @param {string} name @param {Parts} parts */
export async function api(method, name, { grep, since, until, kind, ...args } = {}) {
  if (grep) args.search = grep; // addresses keep the older name
  if (since) args.since_ms = Number(since) * 1000;
  if (until) args.until_ms = Number(until) * 1000 + 999;
  if (kind) args.kind = kind;
  const headers = { "X-Coolbeans-Page": "1" };
  const began = performance.now();
  const earlier = took.get(name) ?? [0, 0];
  const timer = setTimeout(() => dispatchEvent(new Event("slowanswer")), Math.max(SLOW_MS, 2 * Math.min(...earlier)));
  const response = await fetch(`${name}?${new URLSearchParams(args)}`, { method, headers }).catch(() => {
    const advice = view.user.name ? "If that lasts, reload the page." : "Start it again and open its new address.";
    throw new Error(`'coolbeans dashboard' does not reply. ${advice}`);
  }).finally(() => clearTimeout(timer));
  if (response.status === 401 && view.user.name) location.reload(); // shows the login page
  if (!response.ok) throw await errorOf(response);
  took.set(name, [earlier[1], performance.now() - began]);
  return response.status === 204 ? null : response.json();
}

/** @type {(value?: unknown) => void} */
let wake = () => {};

// Cuts the rest between two loads short.
export const refresh = () => wake();
export const nextRefresh = () => new Promise((resolve) => (wake = resolve));
