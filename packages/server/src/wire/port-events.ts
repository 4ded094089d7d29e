import type { Logger } from "@d-engine/core";
import { NO_ETCD_API } from "@d-engine/rpc/http2";
import type { PortMetrics } from "./port-metrics.js";
import { throttledLog } from "./throttled-log.js";

/** Counts and logs the connections that fail or that a port closes. `peer` is `address:port`. */
export interface PortEvents {
  /** An unexpected exception closed a connection. */
  bug(peer: string, error: unknown): void;
  /** A connection was closed for flooding the node with frames. */
  flood(peer: string, reason: string): void;
  tlsFailure(peer: string, reason: string): void;
  /** A client of etcd has called a node without that API. */
  readonly noEtcdApi: (peer: string) => void;
  /** The listening socket could not accept a connection. */
  acceptFailure(error: Error): void;
}

/** Each kind of log line is rate-limited separately, so that a flood does not hide a bug. */
export function portEvents(metrics: PortMetrics, logger: Logger, nowMs: () => number): PortEvents {
  const warner = () => throttledLog(nowMs, (line) => logger.warn(line));
  const [warnOfFlood, warnOfTls, warnOfAccept] = [warner(), warner(), warner()];
  const warnOfEtcd = warner();
  const logBug = throttledLog(nowMs, (line, error: unknown) => logger.error(line, { error }));
  return {
    bug: (peer, error) => {
      metrics.connectionErrors += 1;
      logBug(`closed the connection from ${peer} because of a bug in d-engine`, error);
    },
    flood: (peer, reason) => {
      metrics.floods += 1;
      warnOfFlood(`closed the connection from ${peer}: ${reason}`);
    },
    tlsFailure: (peer, reason) => {
      metrics.tlsFailures += 1;
      warnOfTls(`TLS handshake with ${peer} failed: ${reason}`);
    },
    noEtcdApi: (peer) => warnOfEtcd(`refused a client of etcd at ${peer}: ${NO_ETCD_API}`),
    acceptFailure: (error) => warnOfAccept(`cannot accept a connection: ${error.message}`),
  };
}
