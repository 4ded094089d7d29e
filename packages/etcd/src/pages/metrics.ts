import type { KvNode } from "@d-engine/node";
import { ETCD_VERSION } from "../version.js";
import { type Page, textPage } from "./page.js";

/** The metrics that etcd dashboards use. d-engine's own metrics are served on a separate port. */
export function metricsPage(node: KvNode): Page {
  return () => {
    const { store, driver, identity } = node;
    const { leaderId, commitIndex } = driver.status();
    const bytes = store.bytes + store.readSource.history.size.bytes;
    const gauges: Readonly<Record<string, number>> = {
      etcd_server_has_leader: leaderId === undefined ? 0 : 1,
      etcd_server_is_leader: leaderId === identity.nodeId ? 1 : 0,
      etcd_server_proposals_committed_total: commitIndex,
      etcd_server_proposals_applied_total: store.lastApplied,
      etcd_mvcc_db_total_size_in_bytes: bytes,
      etcd_mvcc_db_total_size_in_use_in_bytes: bytes,
      etcd_debugging_mvcc_keys_total: store.keys,
      etcd_debugging_mvcc_current_revision: store.revision,
      etcd_debugging_mvcc_watcher_total: node.watchMetrics().watches,
      [`etcd_server_version{server_version="${ETCD_VERSION}"}`]: 1,
    };
    const lines = Object.entries(gauges).map(([name, value]) => {
      return `# TYPE ${name.split("{")[0]} gauge\n${name} ${value}\n`;
    });
    return textPage(lines.join(""));
  };
}
