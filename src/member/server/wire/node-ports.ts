import type { Logger } from "../../../base/ports/logger.ts";
import { UnreadAnswers } from "../../node/streams/unread-answers.ts";
import { CallMemory, callMemoryBytes } from "./call-memory.ts";
import { ConnectionGate, type GateSetup } from "./connection-gate.ts";
import { type PortEvents, portEvents } from "./port-events.ts";
import { newPortMetrics, type PortMetrics } from "./port-metrics.ts";
import type { PortSettings } from "./port-settings.ts";
import { RequestMemory } from "./request-memory.ts";

/** The limits, budgets and counters that all ports of a node share. */
export interface NodePorts {
  readonly settings: PortSettings;
  readonly clients: ConnectionGate;
  readonly operators: ConnectionGate;
  /**
   * The connection limiter for the data directory's Unix socket, whose connections all share one
   * address.
   */
  readonly guests: ConnectionGate;
  readonly metrics: PortMetrics;
  readonly events: PortEvents;
  readonly answers: UnreadAnswers;
  readonly requests: RequestMemory;
  /** @internal */
  readonly calls: CallMemory;
}

export interface NodePortsOptions {
  readonly metrics?: PortMetrics;
  /** Reports calls that were aborted because their clients had read nothing for `stillMs`. */
  readonly onStillReaders?: (calls: number, stillMs: number) => void;
  readonly onRefused?: GateSetup["onRefused"];
  /** Memory limit for unfinished requests. @defaultValue `requestMemoryBytes` */
  readonly requestMemoryBytesMax?: number;
  /** Memory limit for open calls. @defaultValue `callMemoryBytes` @internal */
  readonly callMemoryBytesMax?: number;
}

/**
 * Returns the request memory limit: at least twice the limit on pending writes, so that writers
 * reach the pending-write limit first.
 */
export function requestMemoryBytes(requestBytesMax: number, pendingProposalBytesMax = 0): number {
  return Math.max(128 * 1024 * 1024, 2 * pendingProposalBytesMax, 8 * requestBytesMax);
}

export function nodePorts(
  settings: PortSettings,
  logger: Logger,
  nowMs: () => number,
  options: NodePortsOptions = {},
): NodePorts {
  const { onRefused, requestMemoryBytesMax = requestMemoryBytes(settings.requestBytesMax) } =
    options;
  const onNotice = (line: string): void => logger.warn(line);
  const gate = (
    max: "connectionsMax" | "adminConnectionsMax",
    perAddressMax: typeof max | "connectionsPerAddressMax" | "adminConnectionsPerAddressMax",
  ): ConnectionGate =>
    new ConnectionGate({
      max: settings[max],
      perAddressMax: settings[perAddressMax],
      names: { max, perAddressMax },
      nowMs,
      onNotice,
      onRefused,
    });
  const { metrics = newPortMetrics(), onStillReaders } = options;
  // All connections together may hold twice the per-connection limit.
  const unsentOfAllBytesMax = 2 * settings.unsentBytesMax;
  const answers = new UnreadAnswers({
    clock: { nowMs },
    bytesMax: unsentOfAllBytesMax,
    onEnded: (calls, stillMs) => {
      metrics.stillReaders = (metrics.stillReaders ?? 0) + calls;
      onStillReaders?.(calls, stillMs);
      onNotice(
        `more than ${unsentOfAllBytesMax} bytes of responses were unread (twice ` +
          `unsentBytesMax); aborted ${calls} calls whose clients had read nothing for at least ` +
          `${Math.round(stillMs)} ms`,
      );
    },
  });
  const requests = new RequestMemory(requestMemoryBytesMax, () => {
    metrics.requestsEvicted += 1;
  });
  metrics.unreadBytes = () => answers.bytes;
  metrics.requestBytes = () => requests.bytes;
  return {
    settings,
    clients: gate("connectionsMax", "connectionsPerAddressMax"),
    operators: gate("adminConnectionsMax", "adminConnectionsPerAddressMax"),
    guests: gate("connectionsMax", "connectionsMax"),
    metrics,
    events: portEvents(metrics, logger, nowMs),
    answers,
    requests,
    calls: new CallMemory(options.callMemoryBytesMax ?? callMemoryBytes()),
  };
}
