// The types that the scripts name in their JSDoc. Only the checker reads this file; see tests/lint/js.
// An answer of the server has further keys; docs/reference/json.md lists them.

// ---- the page ----

type Elements = Record<"since" | "until" | "job-id" | `move-${"at" | "priority" | "to"}`, HTMLInputElement> &
  Record<`job-${"retry" | "take" | "move" | "delete"}`, HTMLButtonElement> &
  Record<"state" | "order" | "pause-time", HTMLSelectElement> &
  Record<"job" | "move" | "question" | "working", HTMLDialogElement> &
  Record<"period-scope" | "job-search", HTMLAnchorElement> &
  Record<"progress", HTMLProgressElement>;
type ElementOf<Id> = Id extends keyof Elements ? Elements[Id] : HTMLElement;

/** Parts of an address, or arguments of a request. */
type Parts = Record<string, any>;

interface JobSelection {
  tube?: string; state?: string; condition?: string; grep?: string; group?: string; schedule?: string;
  kind?: string; since?: string; until?: string;
}

interface ViewState extends Parts {
  name: string; tube: string; grep: string; group: string; schedule: string; kind: string; since: string; until: string;
  page: string; from: string; more: string; job: string;
  periodProblem: string; changes: number; found: Promise<JobPage>; user: User; clockError: number;
}

/** page.js explains the members. */
interface View {
  id: string;
  isShown(): unknown;
  needsPeriod?: boolean;
  enter?(): void;
  select?(): void;
  query?(): Parts;
  load?(overview: Overview): unknown;
  draw(overview: Overview, data: any): void;
  drawAlone?(): Promise<void>;
}

interface Note { text: string; href?: string; tone?: string }

// ---- graphs ----

/** A time and a value or reading. A point that represents a period also has its start and end. */
type Point = [at: number, value: any, from?: number, to?: number];
type Segment = [begin_s: number, end_s: number, from_s: number, to_s: number, p50: number, p99: number, tube?: string];
type Format = (value: number) => string;
interface Reading { from: number; to: number; p50: number; p99: number; tube?: string }
interface Readout { points: Point[]; length: number; describe(i: number): string[] }
interface Graph { id: string; title: string; kind?: string; lines: string[][]; format: Format }
interface Sample { at: number; total: Tube; tubes: Map<string, Tube> }
interface ServerHistory { step_ms: number; since_ms: number; total: Record<string, any[]>; tubes: Record<string, number[]> }
interface KeptHistory extends Omit<ServerHistory, "tubes"> { at: number; tubes: Map<string, number[]> }
interface FailureTimes { seconds: Map<number, number>; jobs: number; undated: number; next: number }

// ---- the cluster ----

interface User { name?: string; is_admin?: boolean; has_session?: boolean }
interface Member { name: string; role: string; leads?: boolean; trouble?: string; alive?: boolean }
interface Cluster { name: string; members: Member[]; survives: number; problem: string; expiry: string; proxy: string }
interface Outage { outage?: { advice: string; members: Member[] } }
interface FirstOfMany { first: string; count: number }

/** The graphs and tables look figures up by name. */
interface Tube extends Parts {
  name: string; label: string; facts: string;
  ready: number; reserved: number; delayed: number; buried: number; due: number; scheduled: number;
  failed: number; failed_elsewhere: number; retrying: number; bytes: number; watching: number;
  oldest_ready_ms: number; pause_left_ms: number; runs_per_min: number; failures_per_min: number;
  diagnosis?: { state: string; concern: string; job: number; facts: string; advice: string };
  groups?: { count: number; blocked: number; closed: number; jobs: number };
}

interface Overview {
  total: Tube; tubes: Tube[]; matches: number; chosen: Tube; concerns: Tube[]; more_concerns: number; more_troubles: number;
  cluster: Cluster; namespace: string; user: User; read_ms: number; now_ms: number; wall_offset_ms: number;
  history?: ServerHistory; chosen_history?: Record<string, any[]>;
  failed_schedules?: FirstOfMany; blocked_schedules?: FirstOfMany; tubes_with_paused_groups?: FirstOfMany;
}

interface Span { start_ms: number; end_ms: number }
interface ClusterEvent extends Span {
  id: number; kind: string; tube: string; member?: string; label: string; text: string; text_ms?: number;
  times: number; spans: Span[]; start_unseen: boolean; end_unseen: boolean; end_estimated?: boolean;
  jobs?: { since_ms: number; until_ms: number; failed: boolean; retrying: boolean };
  slow_run_us?: number; usual_run_us?: number;
}
/** An event on the clock of the graphs. */
interface Mark extends ClusterEvent { from: number; to: number }
interface Events { since_ms: number; now_ms: number; dropped: number; events: ClusterEvent[] }

interface Policy { policy?: Record<string, { value: string; pattern: string }>; counts?: Record<string, Record<string, number>> }
interface Workers { workers: unknown[]; has_more: boolean; unlisted: number }

interface Group {
  name: string; text: string; jobs: number; batch_left?: number; reserved: number; blocked_ms: number;
  closed?: { cause: string; left_ms: number }; blocker?: { id: number; state: string };
}
interface Groups { blocked: Group[]; largest: Group[]; closed: Group[] }

interface Namespace {
  name: string; idle: boolean; jobs: number; max_jobs: number; bytes: number; max_bytes: number;
  tubes: number; connections: number; watches: number;
}

interface Schedule {
  name: string; tube: string; every: string; cron: string; zone: string; zone_mismatch: boolean; paused: boolean;
  blocker: number; failed_job: number; next: string[]; counts: Record<string, number>; last_due: string; last_event: string;
  last_job: number; last_job_state: string; last_job_end: string; last_job_tube: string;
}

// ---- jobs ----

interface Step {
  step: string; description: string; time_ms: number; attempt?: number; host?: string; worker?: string;
  tube?: string; schedule?: string; priority?: number; due_ms?: number; error?: string;
}

interface Job {
  id: number; tube?: string; state: string; priority: number; size: number; ttr: number; group?: string;
  type?: string; arguments?: string; text: string; truncated?: boolean; error?: string;
  now_ms: number; age_ms: number; left_ms: number; put_ms?: number; ended_ms?: number; failed_ms?: number; end?: string;
  reserves: number; timeouts: number; releases: number; buries: number; kicks: number; attempts: number;
  cause: string; last_failure: string; origin?: string; can_redrive?: boolean; fingerprint?: number; wait_reason?: string;
  failure: { condition?: string; attempts: number; cause: string; ago_ms?: number; origin: string };
  holder?: string; holder_host?: string; holder_proxy?: string; group_status?: Group;
  timeline?: Step[]; steps_dropped?: number; may_lack_steps?: boolean;
}

interface JobPage { jobs: Job[]; next: number; undated?: number }
interface FinishedPage extends JobPage { kept_ms: number; complete_since_ms: number; history_recording: boolean; history_problems: string }

interface Failure {
  by_error: number; by_group: number; owner: string; type: string; error: string; cause: string; group: string;
  can_redrive: boolean; may_lack_error: boolean;
}
interface Kind extends Failure { kind: number; jobs: number; varies: boolean }

interface Counted {
  list: number; count: number; has_more: boolean; owners: Record<string, number>; tubes: string[];
  dead_letters: number; retrying: number; of_symfony: number; from_outside: number; skipped_unique: number; skipped_outside: number;
}
