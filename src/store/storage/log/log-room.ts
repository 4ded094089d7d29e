import { SECTOR_BYTES, SEGMENT_OVERHEAD_BYTES } from "../format/log-format.ts";
import type { LogContext } from "./log-context.ts";
import type { LogMap } from "./log-map.ts";
import type { SegmentPool } from "./segment-pool.ts";
import { segmentBytesFor } from "./segment-sizes.ts";

/** Computes how much more the log can take, in its segments and on its disk. */
export class LogRoom {
  readonly #context: LogContext;
  readonly #map: LogMap;
  readonly #pool: SegmentPool;
  /** Free space including spares, as of `#measuredMs`. */
  #freeBytes = 0;
  #measuredMs = Number.NEGATIVE_INFINITY;

  constructor(context: LogContext, map: LogMap, pool: SegmentPool) {
    this.#context = context;
    this.#map = map;
    this.#pool = pool;
  }

  /**
   * Returns the size that the batch after one of `batchBytes` should have at most, so that it fills
   * its segment instead of leaving the rest unused. A wrong guess only wastes space.
   */
  after(batchBytes: number): number {
    const { current } = this.#map;
    const nextBytes = this.#pool.held?.bytes ?? this.#context.segmentBytesMin;
    const emptyBytes = nextBytes - SEGMENT_OVERHEAD_BYTES;
    const before = current.hasRoomFor(batchBytes)
      ? current.bytes - current.end - SECTOR_BYTES
      : emptyBytes;
    // Leave a sector for a seal in between.
    const bytes = before - batchBytes - SECTOR_BYTES;
    return bytes < restBytesMin ? emptyBytes : bytes;
  }

  /**
   * Whether `bytes` of pending writes can reach the log without waiting for disk space. A small
   * prepared segment does not hold every write, so larger ones are checked against the free space
   * (rule: disk-full).
   */
  fits(bytes: number): boolean {
    const { segmentBytes, segmentBytesMin } = this.#context;
    const { current } = this.#map;
    const { held } = this.#pool;
    // A segment of the full size holds any single write.
    if ((held ?? current).bytes === segmentBytes) return true;
    const reservedBytes = held?.bytes ?? current.bytes - current.end;
    if (bytes + segmentBytesMin * renewalShare <= reservedBytes) return true;
    const nextBytes = segmentBytesFor(this.#context, 0, bytes);
    return bytes + Math.max(nextBytes, 2 * current.bytes) <= this.#measure();
  }

  /**
   * Whether it is worth leaving a large or damaged segment early, and safe. The prepared segment is
   * the reserve for a full disk, so another one must fit (rule: disk-full).
   */
  get mayLeaveSegment(): boolean {
    const { segmentBytesMin } = this.#context;
    const { bytes, isDamaged } = this.#map.current;
    if (bytes <= segmentBytesMin && !isDamaged) return false;
    this.#measuredMs = Number.NEGATIVE_INFINITY;
    return this.#measure() >= segmentBytesMin;
  }

  #measure(): number {
    const { clock, fileSystem, directory } = this.#context;
    const nowMs = clock.nowMs();
    if (nowMs - this.#measuredMs >= measureEveryMs) {
      const freeBytes = fileSystem.freeBytes?.(directory) ?? Number.POSITIVE_INFINITY;
      this.#freeBytes = freeBytes + this.#pool.spareBytes;
      this.#measuredMs = nowMs;
    }
    return this.#freeBytes;
  }
}

/** The part of the smallest segment that is left to keep-alives and expiry after a large write. */
const renewalShare = 1 / 4;
/** A smaller rest of a segment is not worth the sync of an extra batch. */
const restBytesMin = 32 * 1024;
const measureEveryMs = 20;
