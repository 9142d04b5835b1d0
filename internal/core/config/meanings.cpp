#include "internal/core/config/meanings.h"

namespace narad {
namespace {

struct Meaning {
  std::string_view key;
  std::string_view text;
};

constexpr Meaning kMeanings[] = {
    {"http.addr",
     "Address of the HTTP API, as host:port. Without a host, the node listens on all interfaces. "
     "Any address but loopback needs TLS or security.allow_plaintext_http."},
    {"http.read_timeout", "Time limit for receiving one request."},
    {"http.write_timeout",
     "Time limit for sending one response. Above 30s, it also raises the deadline for handling a "
     "request. Must be longer than http.max_consume_wait."},
    {"http.idle_timeout", "A keep-alive connection without a request for this long is closed."},
    {"http.shutdown_grace",
     "How long requests in progress may take to finish when the node stops. At least "
     "http.max_consume_wait."},
    {"http.max_consume_wait",
     "Upper limit of the wait parameter of a consume request. 0 means 30 seconds."},
    {"http.max_connections",
     "Maximum number of client connections, or 0 for no maximum. The limit on open files can lower "
     "it."},
    {"http.io_threads",
     "Threads for client sockets, TLS and HTTP parsing, from 0 to 16. With 0, the broker's own "
     "thread does that work. auto selects half of the cores, but at most 4. It selects 0 on one or "
     "two cores, or if the limit on open files is below 256."},
    {"http.max_header_bytes", "Maximum size of a request's line and headers. At least 1024."},
    {"http.max_batch_bytes", "Maximum body size of a batch produce request, from 1 MiB to 1 GiB."},
    {"http.tls_cert_file",
     "PEM certificate chain. With http.tls_key_file, the API serves HTTPS only. SIGHUP reloads "
     "both files."},
    {"http.tls_key_file", "PEM private key for http.tls_cert_file."},
    {"http.trusted_origins",
     "Origins (scheme://host[:port]) of web pages that may write and consume from a browser."},
    {"http.trusted_proxies",
     "Addresses and networks of reverse proxies, such as 10.0.0.9 or 10.0.1.0/24. X-Forwarded-For, "
     "X-Forwarded-Host and X-Forwarded-Prefix are used only in requests from these."},
    {"http.metrics_addr",
     "Address of a plain HTTP listener that serves /metrics, /healthz and /readyz without a login. "
     "If it is set, http.addr no longer serves /metrics."},
    {"http.metrics_unauthenticated", "Whether http.addr serves /metrics without a login."},
    {"http.max_consume_in_flight_per_identity",
     "Limit on the consume requests in progress on this node for each user, or for each client "
     "address if security is off. A batch request counts as many times as its max parameter says, "
     "and an SQS receive counts once. Above the limit, requests get 429. 0 means no limit."},
    {"http.max_produce_in_flight_per_identity",
     "Like http.max_consume_in_flight_per_identity, but for produce requests. A batch counts as "
     "its number of messages."},
    {"sqs.addr",
     "Address of the SQS endpoint, such as :9324. It has the TLS certificate, the timeouts and the "
     "limits of http.addr, and likewise needs TLS outside loopback. If it is empty, there is no "
     "such endpoint."},
    {"sqs.public_url",
     "The start of every queue URL, such as https://sqs.example.com. If it is empty, a queue URL "
     "names the host that the client called."},
    {"cluster.addr",
     "Address on which this node listens for other nodes, as host:port. Must match its entry in "
     "cluster.peers, unless cluster.advertise_addr is set."},
    {"cluster.advertise_addr",
     "Address at which other nodes reach this one, as host:port. With it, the node need not be in "
     "cluster.peers; such a node only joins an existing cluster."},
    {"cluster.node_id",
     "This node's id. Required with cluster.peers. Otherwise it defaults to the id in the data "
     "directory, or to the host name at the first start."},
    {"cluster.zone",
     "The rack or zone of this node: up to 64 letters, digits, '.', '_' or '-'. Replicas and WAL "
     "mirrors are spread over zones first. A node without a zone counts as being in a zone of its "
     "own."},
    {"cluster.peers",
     "The nodes to form or join a cluster with, including this one: at least three, or none for a "
     "single node. In the file, a list of objects with id and addr; in the variable, id@host:port "
     "separated by commas."},
    {"cluster.initial_members",
     "Ids of the peers that may bootstrap a new cluster. Other nodes only join an existing one. "
     "Empty means all peers."},
    {"cluster.upgrade_without",
     "Members that will not return, for the first start after an upgrade from a feature level "
     "below 14. The other members then raise the level without waiting for them. It has no effect "
     "at a later level."},
    {"cluster.secret_file", "File that holds the cluster secret, instead of NARAD_CLUSTER_SECRET."},
    {"cluster.previous_secret_file",
     "File that holds a second cluster secret, instead of NARAD_CLUSTER_PREVIOUS_SECRET. The node "
     "accepts it too, so that the secret can be changed one node at a time. An empty file means "
     "none."},
    {"storage.data_dir",
     "The data directory. It holds the node's identity, the metastore, the ingress WAL and "
     "partitions."},
    {"storage.data_dirs", "Additional directories for partitions, one for each further disk."},
    {"storage.lost_disks",
     "Ids of additional disks that are permanently lost, so that the node stops waiting for them."},
    {"storage.codec", "Compression of newly written partition data: none or zstd."},
    {"storage.compression_level", "The zstd level: fastest, default, better or best."},
    {"storage.idle_log_eviction_ms",
     "A partition that is unused for this long is closed, and reopened on demand. At least 60000, "
     "or 0 to keep idle partitions open."},
    {"storage.reserve_bytes",
     "Space reserved on each volume so that acks and deletions still work when it is full. At most "
     "1/32 of the volume is used. 0 disables the reserve."},
    {"storage.padding_bytes",
     "The most disk space that this node fills with zeros ahead of busy partitions' files, which "
     "makes their syncs faster. Set it to 0 on a copy-on-write file system such as btrfs or ZFS, "
     "which gains nothing from them."},
    {"storage.ordering_memory_bytes",
     "Memory for the partitions that this node owns: three quarters for deduplication ids, at 64 "
     "bytes each, and one quarter for the waiting messages of ordered topics. At most a quarter of "
     "the node's memory is used. At least 1048576."},
    {"storage.fair_memory_bytes",
     "Memory for the keys and the waiting messages of the fair topics' partitions that this node "
     "owns. Beyond it, those topics become less fair. At most an eighth of the node's memory is "
     "used. At least 1048576."},
    {"storage.consumer_offset_commit_interval_ms",
     "The longest time for which an ack may stay unsynced. After a power loss, such messages are "
     "delivered again. From 10 to 60000."},
    {"storage.cold_retention_walk_ms",
     "How often the file times of all closed partitions are checked for retention. From 60000 to a "
     "year, or 0 to apply it "
     "only to open partitions."},
    {"ingress.max_backlog_bytes",
     "Maximum size of the ingress WAL, which holds accepted messages until they reach their "
     "partitions. Above it, produce returns 503. At least 64 MiB."},
    {"topic.default_partitions",
     "Number of partitions of a new topic, unless its creator gives a number."},
    {"topic.max_partitions", "Maximum number of partitions of a topic."},
    {"topic.default_retention_age_ms",
     "Retention of a new topic, unless its creator gives a retention or a parent. 0 keeps "
     "unsettled messages forever. Any other value is at least 3600000, and deletes messages at "
     "that age, even if nobody has consumed them."},
    {"topic.default_visibility_timeout_ms",
     "Default time that a consumer has to ack a message before it is delivered again. 0 selects "
     "30000."},
    {"topic.default_max_in_flight_per_partition",
     "Default limit on the delivered, unacked messages of one partition."},
    {"topic.default_max_acked_ahead_per_partition",
     "Default limit on the acks that one partition holds for messages after its oldest unacked "
     "message."},
    {"topic.default_replication_factor",
     "Number of copies of each partition of a new topic, unless its creator gives a number or a "
     "parent. With cluster.peers, the default is 3, and the value is from 1 to 7. Without peers, "
     "it is 1. A new topic is refused while the cluster has fewer members than copies."},
    {"replication.failover_after",
     "How long a node may be silent before its replicated partitions get other owners, and before "
     "it is dropped from their in-sync sets. It also paces the probes of links between nodes. From "
     "100ms to 10m."},
    {"replication.replace_after",
     "How long a dead node must have been silent before its replicas are rebuilt on other nodes. "
     "The leader's value applies. From 1s to 720h; 0 turns off every automatic replacement."},
    {"replication.return_after",
     "How long a partition's preferred replica must be in sync before this node hands the "
     "partition back to it. From 1s to 720h; 0 turns this off."},
    {"replication.scrub_bytes_per_second",
     "Rate at which this node reads its replicated partitions in the background, to find and "
     "repair damage. 0 turns this off."},
    {"replication.mirror_max_bytes",
     "Maximum size of the copies that this node keeps of other nodes' ingress WALs. Above it, "
     "those nodes must use another mirror. At least 64 MiB."},
    {"tiering.store",
     "The object store for tiered topics: `s3://bucket/prefix`, or the absolute path of a "
     "directory that all nodes share. The bucket or directory must exist. Give every node the same "
     "store. If empty, no topic can be tiered."},
    {"tiering.endpoint",
     "URL of the S3 service, such as `https://minio.example.com:9000`. If empty, "
     "AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL applies, or else AWS's endpoint for the region."},
    {"tiering.region",
     "Region of the bucket. If empty, AWS_REGION or AWS_DEFAULT_REGION applies, or else "
     "us-east-1."},
    {"tiering.addressing",
     "Where requests name the bucket: `path` in the URL's path, or `virtual` in the host name. "
     "`auto` chooses `virtual` for AWS's endpoint if the bucket's name allows it, and otherwise "
     "`path`."},
    {"tiering.ca_file",
     "PEM file of the CA certificates that verify an https endpoint. If empty, AWS_CA_BUNDLE "
     "applies, or else the system's CAs."},
    {"tiering.credentials_file",
     "File with the keys for S3, in the format of AWS's credentials file. AWS_PROFILE selects the "
     "profile. Changes apply without a restart. If empty, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY "
     "and AWS_SESSION_TOKEN apply, or else the file in AWS_SHARED_CREDENTIALS_FILE."},
    {"tiering.instance_role",
     "Take the keys for S3 from the machine's role, through its instance metadata service "
     "(IMDSv2). The keys in the AWS_* variables are then ignored."},
    {"tiering.metadata_endpoint",
     "URL of the instance metadata service. It is called only if tiering.instance_role is set."},
    {"tiering.encryption",
     "Server-side encryption that uploads ask for: `AES256`, `aws:kms` or `aws:kms:dsse`. If "
     "empty, the bucket's default applies."},
    {"tiering.kms_key_id",
     "Id, ARN or alias of the KMS key for tiering.encryption. If empty, AWS's key for S3 applies."},
    {"tiering.read_only",
     "Read from the object store, but never write to it or delete from it. Set this on a copy of a "
     "cluster, such as the rehearsal of a restore."},
    {"tiering.ignored_rules",
     "Ids of lifecycle rules, and names of storage classes, that you know to leave the bucket's "
     "objects readable. List a rule that the store wrongly reports as an expiry, or a class that "
     "Narad does not know. The listed rules and classes do not keep the node from removing local "
     "segments."},
    {"tiering.cache_bytes",
     "Memory for records that were fetched from the object store. At least 32 MiB."},
    {"tiering.max_uploads", "How many segments this node uploads at a time. From 1 to 16."},
    {"tiering.upload_bytes_per_second",
     "Limit on this node's uploads to the object store. 0 means no limit."},
    {"tiering.roll_after",
     "Age at which the active segment of a tiered partition is sealed, so that it can be uploaded "
     "although it is not full. From 1s to 8760h."},
    {"fanout.max_batch_records",
     "The most records that are copied from a partition to a child topic in one batch. Values "
     "above 65536 count as 65536."},
    {"fanout.max_batch_bytes",
     "The most bytes of keys and payloads in such a batch; a larger record is copied alone. Values "
     "above 16 MiB count as 16 MiB."},
    {"fanout.linger_ms",
     "How long such a batch waits for more records before it is copied. 0 means the default."},
    {"moves.max_bytes_per_second",
     "Limit on the move traffic that this node receives, and separately on what it sends. With 0 "
     "there is no fixed limit, and moves of one copy follow moves.commit_latency_target. A cluster "
     "throttle that is a rate or `off` overrides this setting."},
    {"moves.max_disk_percent",
     "The node refuses an incoming move that would fill the disk beyond this percentage. From 1 to "
     "100."},
    {"moves.max_in_flight",
     "The planner and plans start no further move while this many run in the cluster. The "
     "leader's value applies, so give every node the same one. From 1 to 256."},
    {"moves.commit_latency_target",
     "A move slows down while more than 2% of this node's commits take longer than this. That "
     "applies only to a partition with one copy, and only if the move has no rate limit. On a disk "
     "that is slow even without moves, three times its usual 99th percentile applies instead. From "
     "1ms to 10s."},
    {"moves.force_promote_after",
     "How long the source of a move must be dead before this node, as the destination, takes "
     "over with its complete copy. Nodes may have different values. From 30s to 24h."},
    {"moves.dead_target_after",
     "How long the destination of a move may be silent before the move is cancelled. The "
     "leader's value applies. From 30s to 24h."},
    {"limits.requests_per_second",
     "Request rate limit for each user on this node. Above it, requests get 429. 0 means no "
     "limit."},
    {"limits.bytes_per_second",
     "Limit on request and response body bytes for each user on this node. 0 means no limit."},
    {"metrics.per_partition",
     "Whether /metrics has series for each partition. If false, they are combined by topic, which "
     "makes the response much smaller."},
    {"log.level", "Lowest level that is logged: debug, info, warn or error."},
    {"log.format", "Format of log lines: json or text."},
    {"security.enabled",
     "Whether requests need a login. If false, anyone who can reach the API may do everything."},
    {"security.admin_password_file",
     "File that holds the first password of the user admin, instead of NARAD_ADMIN_PASSWORD."},
    {"security.access_key_secret_file",
     "File that holds the secret from which the secrets of access keys are derived, instead of "
     "NARAD_ACCESS_KEY_SECRET. It must be the same on every node. Without it, a single node "
     "generates one in its data directory, and a cluster creates no access key."},
    {"security.cluster_tls_cert_file",
     "PEM certificate chain for TLS between nodes. Set all three cluster_tls files or none."},
    {"security.cluster_tls_key_file", "PEM private key for security.cluster_tls_cert_file."},
    {"security.cluster_tls_ca_file", "PEM file of the CA certificates that verify other nodes."},
    {"security.allow_plaintext_http",
     "Lets http.addr and sqs.addr accept other machines without TLS, for example behind a proxy "
     "that ends TLS. The variable also lets the CLI send a password to another machine without "
     "TLS."},
    {"security.allow_plaintext_raft", "Lets a cluster start without TLS between nodes."},
    {"security.allow_insecure_cluster", "Lets a cluster start with security.enabled=false."},
    {"audit.file",
     "File that receives one JSON line for each administrative change. SIGHUP reopens it. Empty "
     "disables the audit log."},
    {"timing.retention_check",
     "Interval between the passes that check the file times of all open partitions for retention."},
    {"timing.idle_check", "Interval between checks for idle partitions."},
    {"timing.dispatch_retry",
     "Delay before the dispatcher retries a partition whose commit failed."},
    {"timing.dispatch_grace",
     "How long a partition may be unavailable before its messages are rerouted to another "
     "partition."},
    {"timing.ingress_retry",
     "Delay before the ingress WAL tries to write again after a disk error."},
    {"timing.raft_tick",
     "Interval of Raft heartbeats. An election starts after 10 to 20 ticks without one."},
    {"timing.heartbeat", "Interval of the heartbeats that members send to the leader."},
    {"timing.dead_after",
     "Heartbeat age at which the leader marks a member dead. The timeouts of moves scale with it."},
    {"timing.join_retry", "Interval between attempts to join the cluster."},
    {"timing.move_tick", "Interval at which the node checks for moves whose destination it is."},
    {"timing.freeze_ttl", "How long a freeze lasts unless the destination renews it."},
    {"timing.tiering_check", "Interval between checks for segments to upload or remove."},
    {"timing.tiering_pulse",
     "Interval at which the cluster writes a pulse to its store. 0: ten times "
     "timing.tiering_check."},
    {"timing.tiering_recheck",
     "Interval between listings of the object store that look for unused objects."},
    {"timing.move_hold",
     "Holds each incoming move for this long in timing.move_hold_phase. 0 disables it."},
    {"timing.move_hold_phase",
     "The phase for timing.move_hold: queued, copying, freezing, draining, fencing, installing or "
     "flipping."},
};

}  // namespace

std::string_view meaning_of_setting(std::string_view key) {
  for (const Meaning& meaning : kMeanings) {
    if (meaning.key == key) return meaning.text;
  }
  return {};
}

}  // namespace narad
