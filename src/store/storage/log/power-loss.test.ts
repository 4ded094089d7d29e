import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { BatchId, LogIndex } from "../../../base/ids.ts";
import type { Random } from "../../../base/ports/random.ts";
import type { HardState } from "../../../raft/effects.ts";
import type { Entry } from "../../../raft/entry.ts";
import type { LogWrite } from "../../../raft/ports/log-store.ts";
import { FileStorage } from "../file-storage.ts";
import {
  applyWrite,
  lastOf,
  type MemoryLogContent,
  newMemoryLogContent,
} from "../memory/memory-log-content.ts";
import {
  commandEntries,
  entryText,
  hardStateOf,
  LogSession,
  openOptions,
} from "../testing/log-session.ts";
import { ManualClock } from "../testing/manual-clock.ts";
import { randomBytesOf, seededRandom } from "../testing/seeded-random.ts";
import { SimulatedDisk } from "../testing/simulated-disk.ts";
import { settled } from "../testing/simulated-storage.ts";

const fixed = { segmentBytes: 8192, batchBytesMax: 2048, spareSegmentsMax: 1 };
/** Some batches exceed the prepared segment, which is then replaced. */
const growing = { ...fixed, segmentBytesMin: 4096, segmentBytes: 32_768, batchBytesMax: 8192 };

/**
 * A follower that crashes repeatedly. `content` is the minimum that the log must hold. `written`
 * lists the writes submitted since the last start. `committed` holds the leader's committed
 * entries, which are resent until this log has them.
 */
class CrashingNode {
  readonly disk: SimulatedDisk;
  readonly clock = new ManualClock();
  readonly #random: Random;
  readonly #powerLossShare: number;
  readonly #tuning: typeof fixed;
  #operationsLeft = Number.POSITIVE_INFINITY;
  #hasCrashed = false;
  #onCrash: () => void = () => undefined;
  content: MemoryLogContent = newMemoryLogContent();
  #written: LogWrite[] = [];
  readonly #committed: Entry[] = [];
  #purgedTo = 0;
  #term = 1;

  constructor(seed: number, powerLossShare: number, tuning: typeof fixed) {
    this.#tuning = tuning;
    this.#random = seededRandom(seed);
    this.#powerLossShare = powerLossShare;
    this.disk = new SimulatedDisk({ random: this.#random, schedule: (_, run) => this.#step(run) });
  }

  /** Starts, checks the log, writes at random, and crashes in the middle of some operation. */
  async live(operations: number): Promise<void> {
    this.#hasCrashed = false;
    this.#operationsLeft = Math.floor(this.#random.next() * operations);
    const session = await this.#open();
    if (session === undefined) return;
    this.#check(session);
    await this.#checkEntries(session);
    const twin = cloneOf(this.content);
    while (!this.#hasCrashed) {
      this.#act(session, twin);
      if (this.#random.next() < 0.7) await settled();
    }
    const persisted = session.persistedTo;
    for (const write of this.#written.slice(0, persisted)) applyWrite(this.content, write);
    this.#written = this.#written.slice(persisted);
  }

  /** Starts one last time, without crashing. */
  async end(): Promise<void> {
    this.#operationsLeft = Number.POSITIVE_INFINITY;
    this.#hasCrashed = false;
    const session = (await this.#open())!;
    this.#check(session);
    await this.#checkEntries(session);
  }

  #step(run: () => void): void {
    if (this.#hasCrashed) return;
    if (--this.#operationsLeft > 0) {
      queueMicrotask(run);
      return;
    }
    this.#hasCrashed = true;
    if (this.#random.next() < this.#powerLossShare) this.disk.powerLoss();
    else this.disk.kill();
    this.#onCrash();
  }

  /** Returns `undefined` if the node crashed during startup. */
  async #open(): Promise<LogSession | undefined> {
    const storage = new FileStorage({
      ...this.#tuning,
      directory: "/data",
      fileSystem: this.disk.fileSystem,
      clock: this.clock,
      randomBytes: randomBytesOf(this.#random),
    });
    const opening = storage.open(openOptions());
    const opened = await Promise.race([opening, this.#crashed()]);
    return opened === undefined ? undefined : new LogSession(opened);
  }

  /** Resolves when the process crashes, after which its pending operations never complete. */
  #crashed(): Promise<undefined> {
    if (this.#hasCrashed) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      this.#onCrash = () => resolve(undefined);
    });
  }

  #act(session: LogSession, twin: MemoryLogContent): void {
    const dice = this.#random.next();
    if (dice < 0.1) this.clock.advance(25);
    else if (dice < 0.15) this.#purge(session, twin);
    else this.#write(session, twin);
  }

  #purge(session: LogSession, twin: MemoryLogContent): void {
    // Only durable, committed entries may be purged, so use those that were durable at this
    // startup.
    const durable = Math.min(this.#matching(this.content), this.#matching(twin));
    const index = Math.min(this.#purgedTo + 10, durable) as LogIndex;
    const entry = twin.entries[index - 1];
    if (entry === undefined) return;
    this.#purgedTo = Math.max(this.#purgedTo, index);
    // Do not await this, because the process may crash before it completes.
    void session
      .cover(index, entry.term)
      .then(() => session.log.purge({ index, term: entry.term }));
  }

  #write(session: LogSession, twin: MemoryLogContent): void {
    const hardState = this.#random.next() < 0.3 ? hardStateOf(++this.#term, 1) : undefined;
    const entries = this.#entriesFor(twin);
    const after = cloneOf(twin);
    const content = { batch: 0 as BatchId, hardState, entries };
    applyWrite(after, { ...content, commitIndex: 0 as LogIndex });
    this.#commitSome(after);
    const behind = Math.floor(this.#random.next() * 3);
    const commitIndex = Math.max(0, this.#matching(after) - behind) as LogIndex;
    const batch = session.write({ ...content, commitIndex });
    const write = { ...content, batch, commitIndex };
    applyWrite(twin, write);
    this.#written.push(write);
  }

  /**
   * Returns missing committed entries if there are any, or else new entries in the same or a new
   * term.
   */
  #entriesFor(twin: MemoryLogContent): readonly Entry[] {
    const matching = this.#matching(twin);
    const count = Math.floor(this.#random.next() * 6);
    if (matching < this.#committed.length) {
      return this.#committed.slice(matching, matching + 1 + count);
    }
    const last = lastOf(twin).index;
    const isConflict = this.#random.next() < 0.2;
    if (isConflict) this.#term++;
    const back = isConflict ? Math.floor(this.#random.next() * (last - matching + 1)) : 0;
    const first = last + 1 - back;
    const text = "e".repeat(Math.floor(this.#random.next() * 900));
    return commandEntries(first, first + count, this.#term, text);
  }

  /** Commits some of this log's entries, provided that it has all committed entries. */
  #commitSome(after: MemoryLogContent): void {
    if (this.#matching(after) < this.#committed.length || this.#random.next() < 0.5) return;
    const more = Math.floor(
      this.#random.next() * (after.entries.length - this.#committed.length + 1),
    );
    const from = this.#committed.length;
    this.#committed.push(...after.entries.slice(from, from + more));
  }

  /** Returns the index up to which `content` matches the committed entries. */
  #matching(content: MemoryLogContent): number {
    const differs = this.#committed.findIndex((entry, i) => {
      const other = content.entries[i];
      return other === undefined || entryText(other) !== entryText(entry);
    });
    return differs < 0 ? this.#committed.length : differs;
  }

  /**
   * Checks that the recovered log is the durable content plus a prefix of the unacknowledged
   * writes.
   */
  #check(session: LogSession): void {
    const { hardState, last, base, commitIndex } = session.log.recovered;
    expect(base.index).toBeLessThanOrEqual(this.#purgedTo);
    const candidates = possibleContents(this.content, this.#written);
    const found = candidates.find(
      (candidate) =>
        lastOf(candidate).index === last.index &&
        lastOf(candidate).term === last.term &&
        sameHardState(candidate.hardState, hardState),
    );
    expect(
      found,
      `recovered (${last.index}, ${last.term}), hard state ${hardState?.term}`,
    ).toBeDefined();
    this.content = found!;
    this.#written = [];
    expect(commitIndex, "recovered commit index").toBeLessThanOrEqual(this.#matching(this.content));
  }

  async #checkEntries(session: LogSession): Promise<void> {
    const entries = await Promise.race([session.readAll(), this.#crashed()]);
    if (entries === undefined) return;
    const { base, termRuns } = session.log.recovered;
    const expected = this.content.entries.filter((entry) => entry.index > base.index);
    expect(entries.map(entryText)).toEqual(expected.map(entryText));
    expect(termRuns.map((run) => run.term)).toEqual([...new Set(expected.map((e) => e.term))]);
    const beforeBase = this.content.entries[base.index - 1];
    if (beforeBase !== undefined) expect(base.term).toBe(beforeBase.term);
  }
}

/** Returns the content after each prefix of the writes, including prefixes of a split write. */
function possibleContents(
  content: MemoryLogContent,
  writes: readonly LogWrite[],
): readonly MemoryLogContent[] {
  const possible = [cloneOf(content)];
  const current = cloneOf(content);
  for (const write of writes) {
    for (let count = 0; count < write.entries.length; count++) {
      const part = cloneOf(current);
      applyWrite(part, { ...write, entries: write.entries.slice(0, count) });
      possible.push(part);
    }
    applyWrite(current, write);
    possible.push(cloneOf(current));
  }
  return possible;
}

function cloneOf(content: MemoryLogContent): MemoryLogContent {
  return { ...content, entries: [...content.entries] as Entry[] };
}

function sameHardState(a: HardState | undefined, b: HardState | undefined): boolean {
  return a?.term === b?.term && a?.votedFor === b?.votedFor;
}

/** Regression cases that once lost data, found by this test or the simulator. */
const pinned: [seed: number, operations: number][] = [
  // A restart relied on a segment or identity file whose name was only in the page cache.
  [2147483632, 126],
  [-1097160242, 105],
  // A commit index reached the disk before its entries, at a roll or in a split write.
  [-2067566773, 128],
  [-28, 66],
  [-1310383123, 111],
];

describe("a log under repeated crashes", () => {
  it.each([
    { name: "power losses", powerLossShare: 1, tuning: fixed },
    { name: "kills and power losses", powerLossShare: 0.4, tuning: fixed },
    { name: "growing segments", powerLossShare: 0.7, tuning: growing },
  ])(
    "keeps every persisted batch and recovers none that was never written: $name",
    async ({ powerLossShare, tuning }) => {
      await fc.assert(
        fc.property(fc.integer(), fc.integer({ min: 5, max: 150 }), async (seed, operations) => {
          const node = new CrashingNode(seed, powerLossShare, tuning);
          for (let life = 0; life < 8; life++) await node.live(operations);
          await node.end();
        }),
        { numRuns: 60, examples: pinned },
      );
    },
  );
});
