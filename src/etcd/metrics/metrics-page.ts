import type { PeerTraffic } from "../../member/node/members/monitoring.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { spaceOf } from "../maintenance/space.ts";
import { type Page, textPage } from "../pages/page.ts";
import { ETCD_VERSION, STORAGE_VERSION } from "../version.ts";
import type { CallMetrics } from "./call-metrics.ts";
import { histogram, metric, type Sample } from "./metric-text.ts";

/** The metrics that etcd's alerts and dashboard use. d-engine's own are on the admin port. */
export function metricsPage(etcd: EtcdNode, calls: CallMetrics): Page {
  const { monitoring } = etcd.setup;
  return async () => {
    const [peers = [], process = ""] = await Promise.all([
      monitoring?.peers(),
      monitoring?.processText(),
    ]);
    const parts = [...raft(etcd), ...storage(etcd), ...network(peers), calls.text(), process];
    return textPage(parts.join(""));
  };
}

function raft({ node, failedProposals }: EtcdNode): string[] {
  const { driver, identity, store } = node;
  const { leaderId, commitIndex, role } = driver.status();
  const counts = driver.metrics();
  const failed =
    counts.proposalsExpired +
    counts.proposalsOverwritten +
    counts.proposalsUnknown +
    failedProposals;
  const gauge = (name: string, help: string, value: number | readonly Sample[]) =>
    metric("gauge", `etcd_server_${name}`, help, value);
  const counter = (name: string, help: string, value: number) =>
    metric("counter", `etcd_server_${name}`, help, value);
  return [
    gauge("has_leader", "1 if this member knows a leader", Number(leaderId !== undefined)),
    gauge("is_leader", "1 if this member is the leader", Number(leaderId === identity.nodeId)),
    gauge("is_learner", "1 if this member is a learner", Number(role === "learner")),
    counter("leader_changes_seen_total", "leaders that this member has seen", counts.leaderChanges),
    gauge("proposals_committed_total", "the commit index", commitIndex),
    gauge("proposals_applied_total", "the applied index", store.lastApplied),
    gauge("proposals_pending", "writes that wait to be applied", counts.pendingProposals),
    counter("proposals_failed_total", "writes that timed out or lost their leader", failed),
    gauge("id", "this member's id", [[{ server_id: identity.nodeId.toString(16) }, 1]]),
    gauge("version", "the version of the API", [[{ server_version: ETCD_VERSION }, 1]]),
    metric("gauge", "etcd_cluster_version", "the cluster's version of the API", [
      [{ cluster_version: STORAGE_VERSION.replace(/\.\d+$/, "") }, 1],
    ]),
  ];
}

function storage({ node }: EtcdNode): string[] {
  const { store, driver } = node;
  const { sizeBytes, quotaBytes } = spaceOf(node);
  const { sync, apply } = driver.latencies.readings();
  const gauge = (name: string, help: string, value: number) =>
    metric("gauge", `etcd_${name}`, help, value);
  return [
    gauge("server_quota_backend_bytes", "the store's quota, or what fits on the disk", quotaBytes),
    gauge("mvcc_db_total_size_in_bytes", "the part of the quota in use", sizeBytes),
    gauge("mvcc_db_total_size_in_use_in_bytes", "the part of the quota in use", sizeBytes),
    gauge("debugging_mvcc_keys_total", "keys in the store", store.keys),
    gauge("debugging_mvcc_current_revision", "the store's revision", store.revision),
    gauge("debugging_mvcc_compact_revision", "the oldest readable revision", store.oldestRevision),
    gauge("debugging_mvcc_watcher_total", "open watches", node.watchMetrics().watches),
    histogram("etcd_disk_wal_fsync_duration_seconds", "time to make a batch durable", [[{}, sync]]),
    histogram("etcd_disk_backend_commit_duration_seconds", "time to apply a committed entry", [
      [{}, apply],
    ]),
  ];
}

function network(peers: readonly PeerTraffic[]): string[] {
  const each = <Value>(label: string, read: (peer: PeerTraffic) => Value): Sample<Value>[] =>
    peers.map((peer) => [{ [label]: peer.id.toString(16) }, read(peer)]);
  const counter = (name: string, help: string, samples: readonly Sample[]) =>
    metric("counter", `etcd_network_peer_${name}_total`, help, samples);
  return [
    counter(
      "sent_bytes",
      "bytes sent to a member",
      each("To", (peer) => peer.sentBytes),
    ),
    counter(
      "received_bytes",
      "bytes received from a member",
      each("From", (peer) => peer.receivedBytes),
    ),
    counter(
      "sent_failures",
      "messages dropped and connections lost",
      each("To", (peer) => peer.failures),
    ),
    histogram(
      "etcd_network_peer_round_trip_time_seconds",
      "time of a ping to a member, measured at each scrape",
      each("To", (peer) => peer.roundTrips.reading()),
    ),
  ];
}
