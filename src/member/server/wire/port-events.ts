import type { Logger } from "../../../base/ports/logger.ts";
import { NO_ETCD_API } from "../../../wire/rpc/server/preface.ts";
import type { PortMetrics } from "./port-metrics.ts";
import { throttledLog } from "./throttled-log.ts";

/** Counts and logs the connections that fail or reach a limit. `peer` is `address:port`. */
export interface PortEvents {
  /** An unexpected exception closed a connection. */
  bug(peer: string, error: unknown): void;
  /** A connection was closed for flooding the node with frames. */
  flood(peer: string, reason: string): void;
  tlsFailure(peer: string, reason: string): void;
  /** A client of etcd has called a node without that API. */
  readonly noEtcdApi: (peer: string) => void;
  /** A connection has as many calls as it may. @internal */
  connectionFull(peer: string, callsMax: number): void;
  /** A call was refused because open calls use too much memory. @internal */
  readonly noCallMemory: (peer: string, refusal: Error) => void;
  /** A stream or a watch was refused because too many are open. @internal */
  readonly tooManyOpen: (what: "stream" | "watch", refusal: Error, peer?: string) => void;
  /** The listening socket could not accept a connection. */
  acceptFailure(error: Error): void;
}

/** Each kind of log line is rate-limited separately, so that a flood does not hide a bug. */
export function portEvents(metrics: PortMetrics, logger: Logger, nowMs: () => number): PortEvents {
  const warner = () => throttledLog(nowMs, (line) => logger.warn(line));
  const [warnOfFlood, warnOfTls, warnOfAccept] = [warner(), warner(), warner()];
  const [warnOfEtcd, warnOfFull, warnOfMemory] = [warner(), warner(), warner()];
  const warnOfOpen = { stream: warner(), watch: warner() };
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
    connectionFull: (peer, callsMax) => {
      metrics.connectionsFull = (metrics.connectionsFull ?? 0) + 1;
      warnOfFull(
        `the connection from ${peer} has ${callsMax} open calls (callsPerConnectionMax, or ` +
          "--max-concurrent-streams); its client must queue further calls until one ends",
      );
    },
    noCallMemory: (peer, { message }) => {
      metrics.callsRefused = (metrics.callsRefused ?? 0) + 1;
      warnOfMemory(`refused a call from ${peer}: ${message}`);
    },
    tooManyOpen: (what, { message }, peer) => {
      // Refused watches have their own counters.
      if (what === "stream") metrics.streamsRefused = (metrics.streamsRefused ?? 0) + 1;
      warnOfOpen[what](`refused a ${what}${peer === undefined ? "" : ` from ${peer}`}: ${message}`);
    },
    acceptFailure: (error) => warnOfAccept(`cannot accept a connection: ${error.message}`),
  };
}
