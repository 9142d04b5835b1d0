// The types that the JSDoc comments in static/ use. Only `tsc` reads this file.

// ---- the page

interface View { tag: string; props: Props; children: (View | string)[] }
type Props = Record<string, unknown>;
type Content = View | string | number | false | null | undefined | Content[];
type Tone = 'plain' | 'active' | 'good' | 'warn' | 'bad';

/** The parts of an address such as #/topics/NAME/messages/ID. Those that it lacks are empty. */
interface Route { view: string; name: string; tab: string; id: string; query: URLSearchParams }
interface OpenView { title: string; draw(page: Page): Content; close?(): void }
/** Shows the outcome of a change, and reads again what it may have changed. */
type Report = (tone: Tone, content: Content, warnings?: string[]) => void;

interface Column<T> {
  title: string; class?: string; cell: (row: T) => Content;
  /** Sorts by this column, and says how the rows are sorted by it now. */
  sort?: () => void; order?: 'ascending' | 'descending' | false;
}
interface Table<T> {
  /** Labels the table for screen readers, and identifies it among all tables. */
  name: string;
  columns: Column<T>[];
  key: (row: T) => string | number;
  /** Content that spans all columns below a row. */
  below?: (row: T) => Content;
  pageSize?: number;
}

interface Question {
  title: string;
  /** The texts of the buttons that confirm and that decline. */
  verb: string; dismiss?: string;
  /** What to look at if the outcome is unknown. */
  check?: string;
  dangerous?: boolean; wide?: boolean;
  body: () => Content;
  /** The user cannot confirm while this returns false. */
  ready?: () => boolean;
}

type Get = (path: string, timeoutMs?: number) => Promise<any>;
interface Reading<T> {
  read: (get: Get) => Promise<T>;
  /** The pause between the end of one read and the start of the next. */
  everyMs: number;
  /** A change of this value ends the pause early. */
  trigger?: () => string;
  enabled?: () => boolean;
}
type Source<T> = import('./static/poller.js').Source<T>;
interface Sources {
  user: Source<WhoAmI>;
  members: Source<Members>;
  memberDetails: Source<Members>;
  moves: Source<Moves>;
  disks: Source<{ disks: Disk[]; unanswered: Unanswered[] }>;
  layout: Source<Layout>;
  plans: Source<{ plans: Plan[] }>;
  history: Source<{ history: EndedMove[] }>;
  quarantine: Source<Quarantine>;
  topics: Source<Topic[]>;
  backlog: Source<Backlog>;
  findings: Source<{ findings: Finding[] }>;
}
type Trends = import('./static/trends.js').Trends;
/** What every section is drawn from. `now` is the node's clock, in Unix milliseconds. */
interface Page { poller: import('./static/poller.js').Poller; sources: Sources; trends: Trends; user: WhoAmI; now: number }

/** A topic with its figures, and the names of the topics whose dead letters it gets. */
interface Queue { topic: Topic; stats: TopicBacklog | undefined; deadLettersOf: string[] }
interface Figure {
  title: string;
  /** Negative if the figure does not apply, and undefined if it was not reported. */
  of: (stats: TopicBacklog) => number | undefined;
  text: (value: number) => string;
  /** Every node reports a part of it, and not only the topic's owners. */
  fromAllNodes?: boolean;
}

/** The part of a payload that is shown. `size` is that of the whole, in bytes. */
interface Excerpt { size: number; binary: boolean; text: string; cut: boolean; indented?: string }
interface ListedMessage extends PeekedMessage { excerpt: Excerpt }
interface MessagePage { messages: ListedMessage[]; unavailable: { partition: number; error: string }[]; next: string; failure?: string; examined?: number }

/** One node's copy of a partition. `change` is what a move does to it. */
interface Copy {
  node: string; follows: boolean; inSync: boolean;
  change?: 'moving out' | 'moving in' | 'being removed' | 'being added' | 'changing disks';
}

// ---- the fields of the API that the page reads; internal/frontend/api/openapi.json describes them

interface WhoAmI {
  security: boolean; username?: string; admin: boolean; time_ms: number; grants?: Grant[]; default_replication_factor?: number;
}
interface Grant { action: string; patterns?: string[] }
interface Account { username: string; grants?: Grant[]; root?: boolean; created_at_ms?: number }
interface AccessKey { access_key_id: string; created_at_ms: number; master_secret: string; secret_access_key?: string }
interface Finding { severity: string; check: string; problem: string; affected: string[]; remedy: string }
interface Unanswered { node: string; error: string }
interface Reason { rule: string; detail: string; hopeless?: boolean }

interface Members { members: Member[]; leader: string }
interface Member {
  id: string; addr: string; status: 'alive' | 'dead'; role: string; version?: string;
  draining: boolean; drain?: { leaving: boolean; reasons: Reason[] }; held_until?: number; last_seen_ms: number;
  owned_partitions: number; outbound_moves: number; partitions_data_missing?: number; fault?: string;
  zone?: string; followed_partitions?: number; out_of_sync_partitions?: number;
}
interface Disk {
  node: string; id: string; path: string; state: string; problem?: string; fault?: string;
  partitions: number; moves_out: number; total_bytes?: number; available_bytes?: number;
  staged_copies?: number; stale_copies?: number; quarantined_copies?: number;
}

interface Layout { members: { id: string; zone?: string }[]; topics: { name: string; partitions: Place[] }[] }
interface Place {
  owner?: string; target?: string; pinned?: boolean; used?: boolean;
  replicas?: ReplicaPlace[]; in_sync?: string[]; goal?: ReplicaPlace[]; adding?: string[];
}
interface ReplicaPlace { node: string; disk?: string }

interface Moves { moves: Move[]; paused?: boolean; max_bytes_per_second?: number; gentle?: boolean }
interface MoveBase {
  id: number; topic: string; partition: number; reason?: string; from: string; to: string;
  from_disk: string; to_disk: string; from_disk_path?: string; to_disk_path?: string; to_replicas?: string[];
}
interface Move extends MoveBase {
  blocked_details?: Reason[]; paused_by?: string[]; report?: MoveReport; report_error?: string;
  owner?: string; replica_nodes?: string[]; in_sync_nodes?: string[]; adding_nodes?: string[]; removing_nodes?: string[];
}
interface MoveReport {
  phase: string; bytes_done: number; bytes_total: number; frozen_ms: number;
  bytes_per_second: number; write_bytes_per_second: number; budget_bytes_per_second?: number;
  seconds_left?: number; stalled_seconds?: number; slowed_by?: string; last_error?: string;
}
interface EndedMove extends MoveBase {
  outcome: string; why?: string; ended_at?: number; took_ms?: number; receipt?: Receipt; from_replicas?: string[];
}
interface Receipt {
  records: number; first: number; end: number; bytes: number; digest: string;
  passes: number; retries: number; damaged_blocks: number;
  frozen_ms: number; copy_ms: number; drain_ms: number; verify_ms: number; install_ms: number; flip_ms: number;
}
interface Plan {
  id: number; state: string; user?: string; started_ms: number; ended_ms?: number; max_bytes_per_second: number;
  entries: number; done: number; moving: number; queued: number; replaced: number; dropped: number;
  waiting_for?: string[]; why_dropped?: string[];
}

interface Quarantine { copies: QuarantinedCopy[]; left_out: number; unanswered: Unanswered[] }
interface QuarantinedCopy {
  node: string; kind: string; topic: string; partition?: number; path: string; bytes: number;
  why?: string; since?: number; salvage?: string;
}

interface Topic {
  name: string; id: string; owner?: string; partitions: number; retention_ms: number; visibility_timeout_ms: number;
  parent?: string; children?: string[]; replica?: boolean; fanout_delay_ms?: number;
  max_deliveries?: number; dead_letter_topic?: string; local_retention_ms?: number; warnings?: string[];
  ordered?: boolean; deduplication_window_ms?: number; deduplication_scope?: string;
  paused?: boolean; created_at?: number; dead_letter_topic_deleted?: boolean; replication_factor?: number; min_in_sync?: number;
  redelivery_backoff_ms?: number; redelivery_backoff_multiplier?: number; redelivery_backoff_max_ms?: number;
  keep_acked_ms?: number; keep_acked_follows_retention?: boolean; max_backlog_messages?: number; max_size_bytes?: number;
  protected?: boolean; fanout_only?: boolean; fair?: boolean; max_in_flight_per_key?: number; max_rate_per_key?: number;
  sqs_attributes?: Record<string, string>; tags?: Record<string, string>;
  max_in_flight_per_partition: number; max_acked_ahead_per_partition: number;
}
interface PartitionStats {
  index: number; owner_node?: string; owner_liveness?: string;
  oldest_offset: number; high_watermark: number; size_bytes: number; backlog?: number; in_flight?: number;
  remote_bytes?: number; upload_lag_bytes?: number; upload_lag_ms?: number; delayed?: number; commits_wait?: string;
}
interface Child { name: string; replica?: boolean; delay_ms: number; lag_messages: number; lag_complete: boolean }
interface TopicDetails { topic: Topic & { partition_stats: PartitionStats[] }; children: Child[] }
interface Backlog { topics: TopicBacklog[]; unavailable_nodes: Unanswered[] }
interface TopicBacklog {
  name: string; id: string; partitions: number; partitions_unavailable: number;
  backlog: number; in_flight: number; size_bytes: number; oldest_age_seconds: number; oldest_ready_age_seconds?: number;
  ready: number; in_parent?: number; in_parent_complete?: boolean;
  behind_key?: number; delayed: number; exhausted: number; produced_per_second: number; settled_per_second: number;
  finished_bytes?: number; full?: string; failed_per_second?: number; dead_lettered_per_second?: number;
  consumers?: number; paused?: boolean; expires_at?: number; dead_letter_link?: string;
}
interface Consumers {
  topic: string; consumers: Consumer[]; truncated: boolean; partitions_unavailable?: number; unavailable_nodes: Unanswered[];
}
interface Holder { user: string; client: string; address: string; api: string }
interface Consumer extends Holder {
  last_poll_at_ms: number; waiting_polls: number; deliveries: number;
  in_flight?: number; acks_per_second?: number; nacks_per_second?: number; expiries_per_second?: number;
}
interface Causes {
  causes: Cause[]; other_messages: number; next_page_token: string; unavailable_partitions: { partition: number; error: string }[];
}
interface Cause {
  id: string; source: string; reason: string; detail: string; pattern: string; messages: number; returnable: number; last_at_ms: number;
}
interface Keys {
  topic: string; keys: KeyLoad[]; total_keys: number; unscanned_messages: number;
  unavailable_partitions: { partition: number; error: string }[];
}
interface KeyLoad {
  key?: string; key_encoding?: string; partition: number; waiting: number; in_flight: number; delayed: number; limits_reached: string[];
}
interface Due { delay_ms?: number; deliver_at?: string }

/** As it is returned with `encoding=base64`. */
interface PeekedMessage {
  id: string; partition: number; offset: number; timestamp: number; state: string; behind_key?: boolean; delivery_count: number;
  key?: string; key_encoding?: string; payload: string; headers?: Record<string, string | { base64: string }>;
  ready_at_ms?: number; lease_expires_at_ms?: number; dead_letter?: DeadLetter; reason?: string; holder?: Holder;
}
interface DeadLetter {
  topic: string; partition: number; offset: number; reason: string; detail?: string; deliveries: number; produced_at_ms: number;
}
interface Purge { messages: number; complete: boolean; obstacles: string[] }
interface Redrive {
  id: number; topic: string; state: string; to?: string; count?: number; rate?: number; user?: string; started_at_ms: number;
  total: number; moved: number; refused: number; skipped: number; refusals: string[]; unavailable_partitions: number[]; problem?: string;
  missing_ids?: string[]; filter?: Record<string, string>;
}
