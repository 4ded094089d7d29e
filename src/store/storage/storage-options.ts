import { EngineError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports/clock.ts";
import { integer, problemOf, type SettingRules } from "../../base/settings/setting-rule.ts";
import { LOG_NAME, PAGES_NAME, SNAPSHOTS_NAME } from "./directory/data-directory.ts";
import type { FileSystem } from "./file-system.ts";
import { SECTOR_BYTES, SEGMENT_OVERHEAD_BYTES } from "./format/log-format.ts";
import type { LogContext } from "./log/log-context.ts";
import { LogCounters } from "./log/log-counters.ts";
import { SEGMENT_BYTES_MAX, SEGMENT_BYTES_MIN } from "./log/segment-sizes.ts";
import type { PageContext } from "./pages/page-context.ts";
import { type SnapshotContext, SYNC_BYTES } from "./snapshots/snapshot-context.ts";

/** The dependencies of a `FileStorage`. `nodeFileStorage` supplies them for Node.js. */
export interface FileStorageOptions extends FileStorageTuning {
  /** Absolute path of the data directory. It is created if missing. */
  readonly directory: string;
  readonly fileSystem: FileSystem;
  readonly clock: Clock;
  /** Returns bytes that never repeat across restarts. Production needs cryptographic randomness. */
  readonly randomBytes: (count: number) => Uint8Array;
  /**
   * Bytes of a snapshot to write between syncs. With smaller values, a crash loses less of a
   * transfer, but syncs are more frequent.
   * @defaultValue 1048576
   */
  readonly snapshotSyncBytes?: number;
  /**
   * The size from which log segments grow to `segmentBytes`: a multiple of 512, at least 4 KiB.
   * @defaultValue 1572864
   */
  readonly segmentBytesMin?: number;
}

export interface FileStorageTuning {
  /**
   * Maximum size of a log segment in bytes, a multiple of 512 from 4 KiB to 1 GiB. Segments start
   * small and grow with the log. It also limits the size of an entry. Changes apply only to new
   * segments.
   * @defaultValue 67108864
   */
  readonly segmentBytes?: number;
  /**
   * Maximum bytes per group commit, a multiple of 512, capped at what fits in a segment. Anything
   * more waits for the next commit. A single larger entry is written on its own.
   * @defaultValue 8388608
   */
  readonly batchBytesMax?: number;
  /**
   * Idle time in milliseconds after which the newest batch is sealed (marked as complete).
   * @defaultValue 20, or 1000 without peers
   */
  readonly sealAfterMs?: number;
  /**
   * Maximum number of purged segments to keep for reuse. Within this limit, the log keeps about as
   * many as it will fill before the next purge. The rest are deleted. An engine lifts this limit if
   * it is not set.
   * @defaultValue 4
   */
  readonly spareSegmentsMax?: number;
  /**
   * Number of complete snapshots to keep, from 1 to 1000. Older ones are deleted unless they are
   * open. When the disk is full, all but the newest are deleted.
   * @defaultValue 2
   */
  readonly snapshotsKept?: number;
}

export const STORAGE_DEFAULTS = Object.freeze({
  segmentBytes: 64 * 1024 * 1024,
  batchBytesMax: 8 * 1024 * 1024,
  sealAfterMs: 20,
  spareSegmentsMax: 4,
  snapshotsKept: 2,
});

/** Replaces the default `sealAfterMs` without peers. Any other setting holds for every node. */
const loneSealAfterMs = 1_000;

/** The valid range of each setting. */
export const STORAGE_BOUNDS: SettingRules<Required<FileStorageTuning>> = Object.freeze({
  segmentBytes: integer(4096, SEGMENT_BYTES_MAX, SECTOR_BYTES),
  batchBytesMax: integer(1024, 1024 * 1024 * 1024, SECTOR_BYTES),
  sealAfterMs: integer(1, 60_000),
  spareSegmentsMax: integer(0, 1024),
  snapshotsKept: integer(1, 1000),
});

/** The contexts for a data directory's log, snapshots and pages. */
export interface StorageContexts {
  readonly log: LogContext;
  readonly snapshots: SnapshotContext;
  readonly pages: PageContext;
}

/** Throws `INVALID_REQUEST` if an option is out of range. */
export function resolveOptions(options: FileStorageOptions): StorageContexts {
  const { directory, fileSystem, clock, randomBytes } = options;
  const tuning = resolveTuning(options);
  const { segmentBytes, sealAfterMs, spareSegmentsMax, snapshotsKept } = tuning;
  const batchBytesMax = Math.min(tuning.batchBytesMax, segmentBytes - SEGMENT_OVERHEAD_BYTES);
  const { segmentBytesMin = SEGMENT_BYTES_MIN } = options;
  const problem = problemOf(STORAGE_BOUNDS.segmentBytes, segmentBytesMin);
  if (problem !== undefined) throw new EngineError("INVALID_REQUEST", `segmentBytesMin ${problem}`);
  const log = Object.freeze({
    directory: `${directory}/${LOG_NAME}`,
    fileSystem,
    clock,
    randomBytes,
    segmentBytesMin: Math.min(segmentBytesMin, segmentBytes),
    segmentBytes,
    batchBytesMax,
    sealAfterMs,
    loneSealAfterMs: sealAfterMs === STORAGE_DEFAULTS.sealAfterMs ? loneSealAfterMs : sealAfterMs,
    spareSegmentsMax,
    counters: new LogCounters(),
  });
  const snapshotDirectory = `${directory}/${SNAPSHOTS_NAME}`;
  const syncBytes = options.snapshotSyncBytes ?? SYNC_BYTES;
  const snapshots = { directory: snapshotDirectory, fileSystem, snapshotsKept, syncBytes };
  const pages = { directory: `${directory}/${PAGES_NAME}`, fileSystem, syncBytes };
  return { log, snapshots: Object.freeze(snapshots), pages: Object.freeze(pages) };
}

/** Applies the defaults. Throws a single `INVALID_REQUEST` that names every invalid setting. */
function resolveTuning(options: FileStorageTuning): Required<FileStorageTuning> {
  const given = Object.entries(options).filter(([, value]) => value !== undefined);
  const tuning: Required<FileStorageTuning> = { ...STORAGE_DEFAULTS, ...Object.fromEntries(given) };
  const problems: string[] = [];
  for (const name of Object.keys(STORAGE_BOUNDS) as (keyof FileStorageTuning)[]) {
    const problem = problemOf(STORAGE_BOUNDS[name], tuning[name]);
    if (problem !== undefined) problems.push(`${name} ${problem}`);
  }
  if (problems.length > 0) throw new EngineError("INVALID_REQUEST", problems.join("; "));
  return tuning;
}
