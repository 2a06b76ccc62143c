// What the page shows now, and its requests to the server (dashboard_api.c).

export const view = {
  name: "", // of the tab; the tubes have none
  tube: "", // the chosen tube's name
  grep: "", // the text that jobs are searched for
  group: "", // these three also narrow a list of jobs
  schedule: "",
  kind: "", // of failures
  since: "", // these two select jobs by time, in Unix seconds that are both included
  until: "",
  periodProblem: "", // while the period is invalid, no job is selected
  changes: 0, // counts the user's actions
  found: null, // the promise of that search's page, which is too costly to load every second
  job: null, // the id of the job that is open
  user: {},
};

export async function api(method, name, { grep, since, until, ...args } = {}) {
  if (grep) args.search = grep; // addresses keep the older name
  if (since) args.since_ms = since * 1000;
  if (until) args.until_ms = until * 1000 + 999;
  const headers = { "X-Coolbeans-Page": "1" };
  const response = await fetch(`${name}?${new URLSearchParams(args)}`, { method, headers }).catch(() => {
    const advice = view.user.name ? "If that lasts, reload the page." : "Start it again and open its new address.";
    throw new Error(`'coolbeans dashboard' does not reply. ${advice}`);
  });
  if (response.status === 401 && view.user.name) location.reload(); // shows the login page
  if (!response.ok) {
    const isOwn = response.headers.get("Content-Type")?.startsWith("text/plain");
    const text = isOwn ? await response.text() : `the request failed with HTTP status ${response.status}.`;
    throw new Error(text.charAt(0).toUpperCase() + text.slice(1));
  }
  return response.status === 204 ? null : response.json();
}

let wake = () => {};

// Cuts the rest between two loads short.
export const refresh = () => wake();
export const nextRefresh = () => new Promise((resolve) => (wake = resolve));
