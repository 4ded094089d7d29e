import type { LogIndex } from "../../../../base/ids.ts";
import { invariant } from "../../../../base/invariant.ts";
import type { Logger } from "../../../../base/ports/logger.ts";
import type { SnapshotLabel } from "../../../../raft/message.ts";
import type { SnapshotFile, SnapshotHash } from "../../../../raft/ports/snapshot-store.ts";
import type { Counters } from "../metrics/metrics.ts";
import type { DriverObserver } from "../observer.ts";
import { Cooldown } from "./cooldown.ts";
import { FrozenSnapshot, type FrozenSnapshotSetup } from "./frozen-snapshot.ts";
import { Pacer } from "./pacer.ts";
import { closing, reportFailed, reportMade } from "./snapshot-maker.ts";

export interface VirtualSnapshotSetup extends FrozenSnapshotSetup {
  readonly newHash: () => SnapshotHash;
  readonly logger: Logger;
  readonly counters: Counters;
  readonly observer?: DriverObserver | undefined;
  readonly onMade: () => void;
}

interface Labeled {
  readonly frozen: FrozenSnapshot;
  readonly label: SnapshotLabel;
  readers: number;
  usedMs: number;
}

/** How long the state stays frozen after its last reader, for a download that was interrupted. */
const frozenMs = 8_000;
/** How long the log after it stays, for a receiver that is still catching up. */
const logKeptMs = 60_000;

/**
 * The snapshot that a node with page files sends to other members. It reads like a file, but takes
 * no disk space. Receivers need its size and checksum first, so the frozen state is encoded once to
 * learn those, and again for each transfer.
 */
export class VirtualSnapshot {
  readonly #setup: VirtualSnapshotSetup;
  readonly #backOff: Cooldown;
  #current: Labeled | undefined;
  #making: Promise<void> | undefined;
  /** The index and time of the last frozen state. */
  #last: { readonly index: LogIndex; readonly createdAtMs: number } | undefined;
  #isScanning = false;
  #isClosed = false;

  constructor(setup: VirtualSnapshotSetup) {
    this.#setup = setup;
    this.#backOff = new Cooldown(setup.clock);
  }

  /** The label of the snapshot, if it can still be read and the log continues it. */
  get label(): SnapshotLabel | undefined {
    if (this.#current?.frozen.isReleased !== false) return undefined;
    const { label } = this.#current;
    return this.#setup.node.termAt(label.lastIncluded.index) === undefined ? undefined : label;
  }

  /** A receiver will need the entries after this index. */
  get hold(): LogIndex | undefined {
    return this.#isScanning ? this.#last?.index : this.#current?.label.lastIncluded.index;
  }

  /** Starts a snapshot unless one is in progress or has just failed. */
  begin(): void {
    if (this.#making !== undefined || this.#isClosed || !this.#backOff.over) return;
    // `#make` has reported the failure.
    this.#start().catch(() => undefined);
  }

  /** Opens the snapshot that `label` names, or else a new one. The caller must close it. */
  async open(): Promise<SnapshotFile> {
    if (this.label === undefined) await this.#start();
    const opened = this.#current;
    if (opened === undefined) throw closing();
    opened.readers++;
    return asFile(opened, () => {
      opened.usedMs = this.#setup.clock.nowMs();
      if (--opened.readers === 0 && opened !== this.#current) opened.frozen.release();
    });
  }

  /** Call it about twice a second. */
  tick(): void {
    if (this.#current?.readers !== 0) return;
    const idleMs = this.#setup.clock.nowMs() - this.#current.usedMs;
    if (idleMs >= frozenMs) this.#current.frozen.release();
    if (idleMs >= logKeptMs) this.drop();
  }

  /** Resolves once nothing is being encoded. Closing the `TransferSpace` ends that work. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled([this.#making]);
  }

  /** Makes the next transfer take a new snapshot. Readers keep the one that they have opened. */
  drop(): void {
    if (this.#current?.readers === 0) this.#current.frozen.release();
    this.#current = undefined;
  }

  #start(): Promise<void> {
    this.#making ??= this.#make().finally(() => {
      this.#making = undefined;
    });
    return this.#making;
  }

  async #make(): Promise<void> {
    const { clock, newHash, onMade } = this.#setup;
    // The caller may be in the middle of a slice.
    await new Pacer(clock).turn();
    if (this.#isClosed) throw closing();
    this.drop();
    const [hash, startedMs] = [newHash(), clock.nowMs()];
    let frozen: FrozenSnapshot | undefined;
    try {
      frozen = this.#freeze();
      this.#isScanning = true;
      const bytes = await frozen.scan((piece) => hash.update(piece));
      const label = { lastIncluded: frozen.lastIncluded, checksum: hash.digest(), bytes };
      this.#current = { frozen, label, readers: 0, usedMs: clock.nowMs() };
      this.#backOff.succeeded();
      reportMade(this.#setup, label, startedMs);
    } catch (error) {
      frozen?.release();
      if (!this.#isClosed) reportFailed(this.#setup, error, this.#backOff.failed());
      throw error;
    } finally {
      this.#isScanning = false;
    }
    onMade();
  }

  #freeze(): FrozenSnapshot {
    const { stateMachine, clock } = this.#setup;
    const index = stateMachine.lastApplied;
    // With the same bytes, a receiver resumes.
    if (this.#last?.index !== index) this.#last = { index, createdAtMs: clock.wallMs() };
    return new FrozenSnapshot(this.#setup, this.#last.createdAtMs);
  }
}

/** Reads must not overlap. They are fastest if each begins where the last one ended. */
function asFile({ frozen, label }: Labeled, onClose: () => void): SnapshotFile {
  let pieces = frozen.pieces();
  let rest: Uint8Array = new Uint8Array(0);
  let next = 0;
  let isOpen = true;
  return {
    label,
    pieces: (pieceBytes) => frozen.pieces(pieceBytes),
    async read(position, length) {
      if (position !== next)
        [pieces, rest] = [frozen.pieces(undefined, position), new Uint8Array(0)];
      // A failed read ends the generator, so the next read must start a new one.
      next = Number.NaN;
      const bytes = new Uint8Array(Math.max(0, Math.min(length, label.bytes - position)));
      for (let at = 0; at < bytes.length;) {
        if (rest.length === 0) rest = (await pieces.next()).value ?? rest;
        invariant(rest.length > 0, "a frozen state is shorter than when it was first encoded");
        const taken = rest.subarray(0, bytes.length - at);
        bytes.set(taken, at);
        at += taken.length;
        rest = rest.subarray(taken.length);
      }
      next = position + bytes.length;
      return bytes;
    },
    async close() {
      if (isOpen) onClose();
      isOpen = false;
    },
  };
}
