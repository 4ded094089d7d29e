import type { LogId, NodeId } from "../../../src/base/ids.ts";
import { assertNever } from "../../../src/base/invariant.ts";
import type { SnapshotWork } from "../../../src/raft/effects.ts";
import type {
  InstallSnapshot,
  InstallSnapshotResponse,
  SnapshotLabel,
} from "../../../src/raft/message.ts";
import { ChunkAssembler, snapshotLabel, snapshotMessage } from "../support/chunk-assembler.ts";
import { at } from "../support/messages.ts";
import type { RandomWorld } from "./random-world.ts";
import type { SimulatedProcess } from "./simulated-process.ts";

interface Transfer {
  readonly run: number;
  readonly label: SnapshotLabel;
  readonly totalChunks: number;
  nextChunk: number;
  /** Consecutive requests without a response. */
  silent: number;
}

const silentMax = 4;

/**
 * Plays the driver's role for one process's snapshots: creates them, purges the log, and transfers
 * them over the shared network. The process may crash between any two steps.
 */
export class SnapshotCourier {
  readonly #process: SimulatedProcess;
  readonly #world: RandomWorld;
  readonly #sending = new Map<NodeId, Transfer>();
  readonly #assembler = new ChunkAssembler();

  constructor(process: SimulatedProcess, world: RandomWorld) {
    this.#process = process;
    this.#world = world;
  }

  /** Handles a restart: outgoing transfers are forgotten, but a partial download may survive. */
  started(keepsPartial: boolean): void {
    this.#sending.clear();
    if (!keepsPartial || this.#assembler.complete) this.#assembler.forget();
  }

  handle(work: SnapshotWork): void {
    switch (work.kind) {
      case "send":
        return this.#begin(work.peer);
      case "chunks":
        return this.#gather(work.from, work.message);
      case "answer":
        return this.#answered(work.from, work.message);
      default:
        return assertNever(work);
    }
  }

  /** Takes a snapshot of the applied state, and purges the log once it is durable. */
  takeSnapshot(): void {
    const process = this.#process;
    const index = process.appliedIndex;
    const term = process.member.node.termAt(index);
    if (term === undefined || index <= (process.member.disk.snapshot?.index ?? 0)) return;
    this.#soon(() => {
      this.#world.counters.snapshots++;
      process.member.saveSnapshot({ term, index });
      if (this.#world.prng.chance(0.2)) this.#sendUnrequested();
      this.#soon(() => this.#compact(index));
    });
  }

  #compact(upTo: number): void {
    const { member, nowMs } = this.#process;
    const { prng, counters } = this.#world;
    const { base, lastIndex } = member.disk;
    const highest = Math.min(upTo, lastIndex);
    if (highest <= base.index) return;
    const index = at(prng.chance(0.5) ? highest : prng.int(base.index + 1, highest));
    if (member.disk.termAt(index) !== member.node.termAt(index)) return;
    counters.compactions++;
    member.compact(index, nowMs);
  }

  /** Starts an unnecessary transfer, usually of a snapshot older than the peer's state. */
  #sendUnrequested(): void {
    const { member, isLeader } = this.#process;
    const peers = this.#world.members.filter((other) => other !== member);
    if (isLeader && peers.length > 0) this.#begin(this.#world.prng.pick(peers).id);
  }

  #begin(peer: NodeId): void {
    if (this.#sending.has(peer)) return;
    const { prng, healed } = this.#world;
    const { member, run } = this.#process;
    const newest = member.disk.snapshot;
    if (newest === undefined || (!healed && prng.chance(0.1))) {
      this.#soon(() => this.#end(peer, undefined));
      return;
    }
    const label = snapshotLabel(newest, member.id);
    const transfer = { run, label, totalChunks: prng.int(1, 4), nextChunk: 0, silent: 0 };
    this.#sending.set(peer, transfer);
    this.#transmit(peer, transfer);
  }

  /** Resends until a response arrives. Also sends chunks beyond the one that the peer asked for. */
  #transmit(peer: NodeId, transfer: Transfer): void {
    const { member, isLeader } = this.#process;
    if (this.#sending.get(peer) !== transfer) return;
    if (!isLeader || transfer.silent++ > silentMax) {
      this.#end(peer, undefined);
      return;
    }
    const { prng, healed, electionTimeoutMs } = this.#world;
    const from = transfer.nextChunk;
    const { label, totalChunks, silent } = transfer;
    const fields = { label, totalChunks, from, count: prng.int(0, 2) };
    const whole = snapshotMessage({ term: member.node.term, leaderId: member.id, ...fields });
    const message = !healed && prng.chance(0.1) ? damaged(whole) : whole;
    member.send({ to: peer, message });
    this.#process.later(electionTimeoutMs / 2, () => {
      if (transfer.nextChunk === from && transfer.silent === silent) this.#transmit(peer, transfer);
    });
  }

  #answered(peer: NodeId, { lastIncluded, nextChunk, installed }: InstallSnapshotResponse): void {
    const transfer = this.#sending.get(peer);
    if (transfer?.label.lastIncluded.index !== lastIncluded.index) return;
    if (installed) {
      this.#soon(() => this.#end(peer, lastIncluded));
      return;
    }
    const moved = nextChunk !== transfer.nextChunk;
    transfer.silent = 0;
    transfer.nextChunk = Math.min(nextChunk, transfer.totalChunks);
    if (moved) this.#soon(() => this.#transmit(peer, transfer));
    else
      this.#process.later(this.#world.electionTimeoutMs / 4, () => this.#transmit(peer, transfer));
  }

  #end(peer: NodeId, lastIncluded: LogId | undefined): void {
    this.#sending.delete(peer);
    if (lastIncluded === undefined) this.#world.counters.transfersFailed++;
    this.#process.step({ kind: "snapshotSent", peer, lastIncluded });
  }

  #gather(from: NodeId, message: InstallSnapshot): void {
    const { lastIncluded } = message.label;
    if (this.#assembler.take(message)) this.#install(lastIncluded);
    const { nextChunk } = this.#assembler;
    this.#soon(() => {
      this.#process.step({ kind: "snapshotProgress", to: from, lastIncluded, nextChunk });
    });
  }

  /** Makes the file durable, then installs it in a later step. */
  #install(lastIncluded: LogId): void {
    const process = this.#process;
    this.#soon(() => {
      process.member.saveSnapshot(lastIncluded);
      this.#soon(() => {
        const requestId = this.#world.request(process);
        const configuration = this.#world.configurationAt(lastIncluded.index);
        process.step({ kind: "snapshotReceived", requestId, lastIncluded, configuration });
        if (this.#assembler.label?.index === lastIncluded.index) this.#assembler.forget();
      });
    });
  }

  /** Runs an action in a later step of the same run, after a delay typical of a sync. */
  #soon(action: () => void): void {
    const { prng, healed, electionTimeoutMs } = this.#world;
    this.#process.later(healed ? 0 : (prng.next() * electionTimeoutMs) / 4, action);
  }
}

/** Corrupts the first chunk of the message. */
function damaged(message: InstallSnapshot): InstallSnapshot {
  const [first, ...rest] = message.chunks;
  if (first === undefined) return message;
  return { ...message, chunks: [{ ...first, data: Uint8Array.of(255) }, ...rest] };
}
