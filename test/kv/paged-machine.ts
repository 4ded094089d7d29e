import { crc32 } from "node:zlib";
import { expect } from "vitest";
import type { CleaningEffort, PageFlush, PageSource } from "../../src/raft/ports/page-store.ts";
import type { SnapshotRecord, StateSnapshot } from "../../src/raft/ports/state-machine.ts";
import { KvStateMachine } from "../../src/store/kv/kv-state-machine.ts";
import type { KvStore } from "../../src/store/kv/kv-store.ts";
import { PageCheck } from "../../src/store/kv/pages/page-check.ts";
import { FileBytes } from "../../src/store/kv/pages/page-space.ts";
import type { PageSizes } from "../../src/store/kv/pages/pager.ts";

/** Returns a function that draws an integer below its argument. */
export function drawFrom(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return Math.floor((((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32) * below);
  };
}

/** Page files in memory. */
export class MemoryFiles implements PageSource {
  readonly crc32 = crc32;
  readonly files = new Map<number, Buffer>();
  last = 0;

  get bytes(): number {
    return [...this.files.values()].reduce((sum, { length }) => sum + length, 0);
  }

  read(file: number, offset: number, target: Uint8Array): boolean {
    return this.files.get(file)?.copy(target, 0, offset, offset + target.length) !== undefined;
  }

  pathOf(file: number): string {
    return `file ${file}`;
  }
}

interface Writing {
  readonly file: number;
  readonly flush: PageFlush;
  readonly root: StateSnapshot;
  readonly pieces: Buffer[];
}

/** A state machine on files in memory, with a driver's part done by hand. */
export class PagedMachine {
  readonly disk = new MemoryFiles();
  machine: KvStateMachine;
  /** Why the machine's pages have failed. */
  readonly failures: Error[] = [];
  #writing: Writing | undefined;
  #cleaning: Iterator<void> | undefined;
  #saved: { records: SnapshotRecord[]; root: StateSnapshot; files: readonly number[] } | undefined;

  constructor(sizes: Partial<PageSizes>) {
    this.machine = this.#open(sizes);
  }

  get store(): KvStore {
    return this.machine.readSource as KvStore;
  }

  get isWriting(): boolean {
    return this.#writing !== undefined;
  }

  get reads(): number {
    return this.machine.paged.counts.reads;
  }

  /** Begins a checkpoint, or writes one more piece of it. */
  advance(): void {
    if (this.#writing === undefined) {
      const file = ++this.disk.last;
      this.#writing = { file, ...this.machine.paged.checkpoint(file), pieces: [] };
      return;
    }
    const { file, flush, root, pieces } = this.#writing;
    const piece = flush.next();
    if (piece !== undefined) return void pieces.push(Buffer.from(piece));
    this.#writing = undefined;
    this.disk.files.set(file, Buffer.concat(pieces));
    const files = flush.commit();
    this.#saved = { files, root, records: [...root.next(Number.POSITIVE_INFINITY)] };
    this.sweep();
  }

  /** Fails the checkpoint in progress. */
  abort(): void {
    this.#writing?.flush.abort();
    this.#writing = undefined;
  }

  /** Writes a checkpoint of the present state. */
  checkpoint(): void {
    while (this.#writing !== undefined) this.advance();
    do this.advance();
    while (this.#writing !== undefined);
  }

  /** Takes one step of cleaning. Returns whether there was one. */
  clean(effort: CleaningEffort = "thorough"): boolean {
    this.#cleaning ??= this.machine.paged.clean(effort, Number.POSITIVE_INFINITY);
    const hasStep = this.#cleaning !== undefined;
    if (this.#cleaning?.next().done) this.#cleaning = undefined;
    return hasStep;
  }

  /** Cleans until no file is worth it, and lets the views expire. */
  settle(effort: CleaningEffort = "thorough"): void {
    this.checkpoint();
    for (let passes = 0; this.clean(effort); passes++) {
      expect(passes).toBeLessThan(50);
      while (this.#cleaning !== undefined) this.clean();
      this.checkpoint();
    }
    for (let ticks = 0; ticks < 10; ticks++) this.machine.paged.tick();
    this.sweep();
  }

  sweep(): void {
    for (const file of this.disk.files.keys()) {
      const isNeeded = this.#saved?.files.includes(file) || this.machine.paged.needs(file);
      if (!isNeeded) this.disk.files.delete(file);
    }
  }

  /** Takes a checkpoint, and continues with a machine that has loaded it. */
  restart(sizes: Partial<PageSizes> = this.machine.paged.pager.sizes): void {
    this.checkpoint();
    this.#cleaning = undefined;
    this.machine = this.#open(sizes);
    const restoration = this.machine.paged.restore();
    for (const record of this.#saved!.records) restoration.add(record);
    restoration.finish(this.#saved!.root.lastApplied);
  }

  /** Replaces the state with a snapshot of itself, which is flushed after every record. */
  reinstall(): void {
    this.abort();
    this.#cleaning = undefined;
    const [snapshot, restoration] = [this.machine.snapshot(), this.machine.restore()];
    for (let next = snapshot.next(300); next.length > 0; next = snapshot.next(300)) {
      for (const record of next) restoration.add(record);
      const flush = restoration.changedPages!.flush(++this.disk.last);
      const pieces = [];
      for (let piece = flush.next(); piece; piece = flush.next()) pieces.push(Buffer.from(piece));
      this.disk.files.set(this.disk.last, Buffer.concat(pieces));
      flush.commit();
      this.sweep();
    }
    snapshot.release();
    restoration.finish(snapshot.lastApplied);
  }

  /** Takes one random step of a checkpoint or of cleaning. */
  disturb(draw: (below: number) => number): void {
    const choice = draw(20);
    if (choice < 10) this.advance();
    else if (choice < 11) this.abort();
    else if (choice < 17) this.clean();
    else this.machine.paged.tick();
  }

  /** Reads all stored pages, and compares them with the counts of live bytes. */
  audit(): void {
    const { storedRoots, space } = this.store.forest;
    const reached = new FileBytes();
    const check = new PageCheck(this.disk, {
      damaged: ({ error }) => expect.unreachable(error.message),
      intact: ({ file, length }) => reached.add(file, length),
    });
    for (const root of storedRoots) check.step(root, "", Number.POSITIVE_INFINITY);
    const counted = [...space.files].map(([file, { liveBytes }]) => [file, liveBytes] as const);
    expect(new Map(counted)).toEqual(new Map(reached));
  }

  #open(sizes: Partial<PageSizes>): KvStateMachine {
    const machine = new KvStateMachine(undefined, sizes);
    machine.paged.attach(this.disk);
    machine.paged.onFailure((error) => this.failures.push(error));
    return machine;
  }
}
