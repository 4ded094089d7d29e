import type { Clock } from "../../../base/ports/clock.ts";
import type { FileSystem } from "../file-system.ts";
import { type Nonce, nonceAt } from "../format/batch-header.ts";
import type { LogCounters } from "./log-counters.ts";

/** Dependencies and settings shared by all parts of a log, with defaults already applied. */
export interface LogContext {
  readonly directory: string;
  readonly fileSystem: FileSystem;
  readonly clock: Clock;
  /** The source of nonces. It must not repeat across restarts. */
  readonly randomBytes: (count: number) => Uint8Array;
  /** The smallest size of a prepared segment, at most `segmentBytes`. */
  readonly segmentBytesMin: number;
  /** The largest size of a new segment. */
  readonly segmentBytes: number;
  readonly batchBytesMax: number;
  readonly sealAfterMs: number;
  /** Replaces `sealAfterMs` after a write of a node without peers. */
  readonly loneSealAfterMs: number;
  readonly spareSegmentsMax: number;
  readonly counters: LogCounters;
}

export function drawNonce(context: LogContext): Nonce {
  return nonceAt(context.randomBytes(8), 0);
}
