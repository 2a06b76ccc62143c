// Formats numbers, times and bodies.

const INDENT_MAX = 12; // levels; without a limit, a deeply nested body would take gigabytes

/** @param {number} n */
export const number = (n) => n.toLocaleString("en", { maximumFractionDigits: n < 10 ? 1 : 0 });
/** @param {number} n @param {string} noun */
export const count = (n, noun) => `${number(n)} ${noun}${n === 1 ? "" : "s"}`;

/** @param {number} bytes */
export function size(bytes) {
  const unit = Math.min(4, Math.floor(Math.log2(bytes || 1) / 10));
  return `${number(bytes / 1024 ** unit)} ${["B", "KiB", "MiB", "GiB", "TiB"][unit]}`;
}

// Controls, and characters that hide or reorder text, are shown as escapes.
/** @param {string} text */
export const visible = (text) =>
  (text ?? "").replace(/\r\n/g, "\n").replace(/[^\P{Cc}\n\t]|[\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u2069\ufeff]/gu, (c) => `\\u{${c.codePointAt(0).toString(16)}}`);

/** @param {{type?: string}} job */
export const shortType = (job) => job.type?.split("\\").at(-1) ?? "";

// Returns the first line, without the namespaces of a PHP class.
/** @param {string} text */
export const errorLine = (text) => visible(text?.trim().split("\n", 1)[0].replace(/^(\w+\\)+/, ""));

// Returns the texts that tell a job from the others in a list.
/** @param {Job} job */
export const describeJob = (job) => ({
  id: job.id,
  type: shortType(job),
  text: job.type ? visible(job.arguments) : job.text.replaceAll("\\\\", "\\"), // as a search needs it
  group: visible(job.group),
  error: errorLine(job.error),
});

/** @param {Job} job */
export const endOf = (job) => job.timeline.findLast(({ step }) => step === job.end).description;

// Returns a local date and time, as the tool prints them.
/** @param {number} ms @param {boolean} withMs */
export function timeOfDay(ms, withMs = false) {
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60000);
  return Number.isNaN(local.getTime()) ? "–" : local.toISOString().slice(0, withMs ? 23 : 19).replace("T", " ");
}

// Omits the second date if it is the first.
/** @param {number} from @param {number} to */
export function timeRange(from, to) {
  const [first, last] = [from, to].map((ms) => timeOfDay(ms));
  return `${first} to ${last.replace(first.slice(0, 11), "")}`;
}

/** @param {JobSelection} selection */
export function describePeriod({ since, until }) {
  if (since && until) return `from ${timeRange(Number(since) * 1000, Number(until) * 1000)}`;
  if (since) return `since ${timeOfDay(Number(since) * 1000)}`;
  return until ? `until ${timeOfDay(Number(until) * 1000)}` : "";
}

// Returns a delayed job's due time. It is rounded, so that a job that is due on the minute does not appear in the one before.
/** @param {Job} job */
export const dueTime = (job) => (job.state === "delayed" ? timeOfDay(job.now_ms + job.left_ms + 500) : "");

export const SYMFONY_ADVICE = "Only Symfony can retry its failed messages: run 'bin/console messenger:failed:retry'.";
export const OUTSIDE_ADVICE = "Only an operator can redrive dead letters from outside the namespace.";

/** @type {Record<string, string>} */
export const CAUSES = {
  ttr: "TTR expired",
  disconnect: "worker disconnected",
  connection_lost: "connection lost",
  release: "released",
  expired: "job expired",
  bury: "buried",
  exception: "exception",
};

/** @param {number} ms */
export function time(ms) {
  const [s, m, h, d] = [1, 60, 3600, 86400].map((unit) => Math.floor(ms / 1000 / unit));
  if (d) return `${d}d ${h % 24}h`;
  if (h) return `${h}h ${m % 60}m`;
  return m ? `${m}m ${s % 60}s` : `${s}s`;
}

/** @param {number} us */
export function duration(us) {
  if (!us) return "–";
  if (us < 1e6) return `${number(us / 1000)}ms`;
  return us < 60e6 ? `${number(us / 1e6)}s` : time(us / 1000);
}

// Returns the texts of a tube's recent figures.
/** @param {Tube} tube @returns {Record<string, string>} */
export function describeActivity({ activity, runs_per_min: runs, failures_per_min: failures }) {
  const percentiles = ["wait", "run"].flatMap((kind) => [50, 95, 99].map((percent) => `${kind}_p${percent}`));
  return {
    runs: runs ? number(runs) : "–",
    failing: runs ? `${number(100 * Math.min(1, failures / runs))}%` : "–",
    ...Object.fromEntries(percentiles.map((key) => [key, duration(activity?.[`${key}_us`])])),
  };
}

// Changes only the white space between tokens. JSON.stringify would also round large numbers.
/** @param {string} text */
export function indentJson(text) {
  try {
    JSON.parse(text);
  } catch {
    return text;
  }
  let depth = 0;
  const newLine = (/** @type {number} */ step) => `\n${"  ".repeat(Math.min((depth += step), INDENT_MAX))}`;
  return text.replace(/"(?:\\.|[^"\\])*"|[{[][ \n]*[}\]]|[{}[\],: \n]/g, (token) => {
    if (token.length > 1) return token;
    if ("{[,".includes(token)) return token + newLine(token === "," ? 0 : 1);
    if ("}]".includes(token)) return newLine(-1) + token;
    return token === ":" ? ": " : "";
  });
}
