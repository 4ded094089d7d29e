import type { Random } from "../../../base/ports/random.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { padToSector, SECTOR_BYTES } from "../format/log-format.ts";

/** Holds copies of overwritten bytes, most of which are needed only briefly. */
const copies = new Slab(64 * 1024);

/** A sector whose content may differ between the page cache and the disk. */
interface DirtySector {
  /**
   * The on-disk content is the sector at `offset` in `copy`. All sectors of a write share one copy.
   */
  readonly copy: Uint8Array;
  readonly offset: number;
  /** A sync failed and the cache marked the sector clean, so later syncs do not write it either. */
  isForgotten: boolean;
}

/** A write that has not completed. A crash may keep any subset of its sectors. */
export interface InFlightWrite {
  readonly position: number;
  readonly before: Uint8Array;
}

/**
 * One simulated file. It tracks, sector by sector, both what reads see (the page cache) and what
 * would survive a power loss.
 */
export class SimulatedFile {
  /** Whether the file was created by copying another one. */
  isCopy = false;
  #bytes = new Uint8Array(0);
  #size = 0;
  #durableSize = 0;
  readonly #dirty = new Map<number, DirtySector>();
  readonly #inFlight = new Set<InFlightWrite>();

  get size(): number {
    return this.#size;
  }

  /** Returns a copy of the visible content. */
  content(): Uint8Array {
    return this.#bytes.slice(0, this.#size);
  }

  read(target: Uint8Array, targetOffset: number, length: number, position: number): number {
    const end = Math.min(position + length, this.#size);
    if (end <= position) return 0;
    target.set(this.#bytes.subarray(position, end), targetOffset);
    return end - position;
  }

  /** Writes bytes to the cache. `sync` or `landed` makes them durable. */
  issue(source: Uint8Array, position: number): InFlightWrite {
    const end = position + source.length;
    this.#reserve(end);
    const from = position - (position % SECTOR_BYTES);
    const copy = copies.copy(this.#bytes.subarray(from, padToSector(end)));
    for (let offset = 0; offset < copy.length; offset += SECTOR_BYTES) {
      const sector = (from + offset) / SECTOR_BYTES;
      const known = this.#dirty.get(sector);
      if (known === undefined) this.#dirty.set(sector, { copy, offset, isForgotten: false });
      else known.isForgotten = false;
    }
    const write = { position, before: copy.subarray(position - from, end - from) };
    this.#bytes.set(source, position);
    this.#size = Math.max(this.#size, end);
    this.#inFlight.add(write);
    return write;
  }

  /** Completes a write. `durable` is true if the write includes a sync. */
  landed(write: InFlightWrite, durable: boolean): void {
    this.#inFlight.delete(write);
    if (!durable) return;
    for (const sector of this.#sectorsOf(write)) this.#dirty.delete(sector);
    this.#durableSize = this.#size;
  }

  /** Fails a write. Its bytes stay in the cache but never reach the disk. */
  failed(write: InFlightWrite): void {
    this.#inFlight.delete(write);
    for (const sector of this.#sectorsOf(write)) this.#forget(sector);
  }

  sync(): void {
    for (const [sector, state] of this.#dirty) {
      if (!state.isForgotten) this.#dirty.delete(sector);
    }
    this.#durableSize = this.#size;
  }

  syncFailed(): void {
    for (const sector of this.#dirty.keys()) this.#forget(sector);
  }

  truncate(): void {
    this.#size = 0;
    this.#bytes = new Uint8Array(0);
    this.#dirty.clear();
    this.#durableSize = 0;
  }

  /** Durably replaces the content, for tests that damage files. */
  replace(content: Uint8Array): void {
    this.truncate();
    this.#bytes = content.slice();
    this.#size = content.length;
    this.#durableSize = content.length;
  }

  /** Simulates a process kill: each sector of an in-flight write is randomly kept or reverted. */
  kill(random: Random): void {
    for (const { position, before } of this.#inFlight) {
      for (const sector of sectorsOf(position, position + before.length)) {
        if (random.next() < 0.5) continue;
        const from = Math.max(position, sector * SECTOR_BYTES);
        const to = Math.min(position + before.length, (sector + 1) * SECTOR_BYTES);
        this.#bytes.set(before.subarray(from - position, to - position), from);
      }
    }
    this.#inFlight.clear();
  }

  /** Simulates a power loss: all, some or none of the unsynced sectors survive. */
  powerLoss(random: Random): void {
    this.#inFlight.clear();
    const kept = [0, 1, 0.5, 0.5][Math.floor(random.next() * 4)]!;
    for (const [sector, state] of this.#dirty) {
      if (!state.isForgotten && random.next() < kept) continue;
      const { copy, offset } = state;
      this.#bytes.set(copy.subarray(offset, offset + SECTOR_BYTES), sector * SECTOR_BYTES);
    }
    this.#dirty.clear();
    if (random.next() >= kept) this.#size = this.#durableSize;
    this.#durableSize = this.#size;
  }

  #sectorsOf(write: InFlightWrite): Iterable<number> {
    return sectorsOf(write.position, write.position + write.before.length);
  }

  #forget(sector: number): void {
    const state = this.#dirty.get(sector);
    if (state !== undefined) state.isForgotten = true;
  }

  /** Grows the buffer to hold whole sectors up to `end`. */
  #reserve(end: number): void {
    const needed = padToSector(end);
    if (needed <= this.#bytes.length) return;
    const grown = new Uint8Array(Math.max(needed, this.#bytes.length * 2));
    grown.set(this.#bytes);
    this.#bytes = grown;
  }
}

function* sectorsOf(from: number, to: number): Iterable<number> {
  const first = Math.floor(from / SECTOR_BYTES);
  for (let sector = first; sector * SECTOR_BYTES < to; sector++) yield sector;
}
