// The types that the JSDoc comments in static/ use. Only `tsc` reads this file.

// ---- the page

interface View { tag: string; props: Props; children: (View | string)[] }
type Props = Record<string, unknown>;
type Content = View | string | number | false | null | undefined | Content[];
type Tone = 'plain' | 'active' | 'good' | 'warn' | 'bad';

interface Column<T> { title: string; class?: string; cell: (row: T) => Content }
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
  dangerous?: boolean;
  body: () => Content;
  /** The user cannot confirm while this returns false. */
  ready?: () => boolean;
}

type Get = (path: string) => Promise<any>;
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
  rates: Source<void>;
}
type Trends = import('./static/trends.js').Trends;
/** What every section is drawn from. `now` is the node's clock, in Unix milliseconds. */
interface Page { poller: import('./static/poller.js').Poller; sources: Sources; trends: Trends; user: WhoAmI; now: number }

/** The part of a payload that is shown. `size` is that of the whole, in bytes. */
interface Excerpt { size: number; binary: boolean; text: string; cut: boolean }
interface ListedMessage extends PeekedMessage { excerpt: Excerpt }
interface MessagePage { messages: ListedMessage[]; unavailable: { partition: number; error: string }[]; next: string }

/** One node's copy of a partition. `change` is what a move does to it. */
interface Copy {
  node: string; follows: boolean; inSync: boolean;
  change?: 'moving out' | 'moving in' | 'being removed' | 'being added' | 'changing disks';
}

// ---- the fields of the API that the page reads; internal/frontend/api/openapi.json describes them

interface WhoAmI {
  security: boolean; username?: string; admin: boolean; contract: number; time_ms: number;
  feature_level: number; grants?: { action: string; patterns?: string[] }[];
}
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
  backlog: number; in_flight: number; size_bytes: number; oldest_age_seconds: number;
  ready: number; delayed: number; exhausted: number;
}

/** As it is returned with `encoding=base64`. */
interface PeekedMessage {
  id: string; partition: number; offset: number; timestamp: number; state: string; delivery_count: number;
  key?: string; key_encoding?: string; payload: string; headers?: Record<string, string | { base64: string }>;
  ready_at_ms?: number; lease_expires_at_ms?: number; dead_letter?: DeadLetter;
}
interface DeadLetter {
  topic: string; partition: number; offset: number; reason: string; detail?: string; deliveries: number; produced_at_ms: number;
}
interface Purge { messages: number; complete: boolean; obstacles: string[] }
interface Redrive {
  id: number; topic: string; state: string; to?: string; count?: number; rate?: number; user?: string; started_at_ms: number;
  total: number; moved: number; refused: number; skipped: number; refusals: string[]; unavailable_partitions: number[]; problem?: string;
}
