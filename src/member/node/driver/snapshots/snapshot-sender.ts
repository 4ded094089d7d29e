import type { LogId, LogIndex, NodeId, Term } from "../../../../base/ids.ts";
import type { Timer } from "../../../../base/ports/clock.ts";
import type { InputEvent } from "../../../../raft/effects.ts";
import type { InstallSnapshotResponse, SnapshotLabel } from "../../../../raft/message.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";
import { Cooldown } from "./cooldown.ts";
import { OutgoingSnapshot, type OutgoingSnapshotSetup, type Sent } from "./outgoing-snapshot.ts";

export interface SnapshotSenderSetup extends OutgoingSnapshotSetup {
  readonly node: RaftNode;
  /** Returns the snapshot to send, or `making` if one is on its way and `check` will be called. */
  readonly snapshotToSend: () => SnapshotLabel | "making" | undefined;
  readonly post: (event: InputEvent) => void;
}

/** A peer that needs a snapshot. */
interface Target {
  readonly peer: NodeId;
  readonly term: Term;
  readonly backOff: Cooldown;
  outgoing: OutgoingSnapshot | undefined;
  /** The retry timer. */
  timer: Timer | undefined;
}

/**
 * Sends snapshots to the peers that need one, queuing peers beyond the concurrency limit. A
 * transfer keeps its snapshot even if a newer one appears. It is canceled if this node loses
 * leadership or the core can bring the peer up to date without a snapshot.
 */
export class SnapshotSender {
  readonly #setup: SnapshotSenderSetup;
  /** The peers that need a snapshot, in request order. */
  readonly #targets = new Map<NodeId, Target>();
  /** Files that are being opened or closed. */
  readonly #releasing = new Set<Promise<void>>();
  #closed = false;

  constructor(setup: SnapshotSenderSetup) {
    this.#setup = setup;
  }

  /** Last index of the oldest snapshot being sent. Its receiver will need the entries after it. */
  get hold(): LogIndex | undefined {
    let oldest: LogIndex | undefined;
    for (const { outgoing } of this.#targets.values()) {
      const index = outgoing?.label.lastIncluded.index;
      if (index !== undefined && index < (oldest ?? Number.POSITIVE_INFINITY)) oldest = index;
    }
    return oldest;
  }

  get sending(): number {
    return this.#count(({ outgoing }) => outgoing !== undefined);
  }

  /** Starts a transfer for the core, and replies with `snapshotSent` unless it is canceled. */
  send(peer: NodeId): void {
    const { term } = this.#setup.node;
    // An existing transfer for this term also satisfies this request.
    if (this.#closed || this.#targets.get(peer)?.term === term) return;
    this.#drop(peer);
    const backOff = new Cooldown(this.#setup.clock);
    this.#targets.set(peer, { peer, term, backOff, outgoing: undefined, timer: undefined });
    this.#startNext();
  }

  answer(from: NodeId, message: InstallSnapshotResponse): void {
    this.#targets.get(from)?.outgoing?.answer(message);
  }

  /** Cancels transfers that the core no longer needs. Call after each step. */
  check(): void {
    if (this.#targets.size === 0) return;
    for (const target of [...this.#targets.values()]) {
      if (!this.#isWanted(target)) this.#drop(target.peer);
    }
    this.#startNext();
  }

  /** Cancels all transfers and resolves once their files are closed. */
  async close(): Promise<void> {
    this.#closed = true;
    for (const peer of [...this.#targets.keys()]) this.#drop(peer);
    await Promise.all([...this.#releasing]);
  }

  #isWanted({ peer, term }: Target): boolean {
    const { node } = this.#setup;
    return node.term === term && node.replicationStateOf(peer) === "snapshot";
  }

  get #othersWait(): boolean {
    return this.#count(({ outgoing, timer }) => outgoing === undefined && timer === undefined) > 0;
  }

  #startNext(): void {
    for (const target of this.#targets.values()) {
      if (this.sending >= this.#setup.options.snapshotTransfersMax) return;
      if (target.outgoing === undefined && target.timer === undefined) this.#start(target);
    }
  }

  #start(target: Target): void {
    const label = this.#setup.snapshotToSend();
    if (label === "making") return;
    if (label === undefined) {
      this.#retryLater(target, "this node has no snapshot");
      return;
    }
    const { peer, term } = target;
    target.outgoing = new OutgoingSnapshot(
      this.#setup,
      { peer, term, label },
      { othersWait: () => this.#othersWait, ended: (sent) => this.#ended(target, sent) },
    );
    this.#track(target.outgoing.start());
  }

  #ended(target: Target, sent: Sent): void {
    const { counters, logger } = this.#setup;
    const { peer, outgoing } = target;
    target.outgoing = undefined;
    if (sent.kind === "silent") {
      // Move the peer to the back of the queue.
      this.#targets.delete(peer);
      this.#targets.set(peer, target);
    } else if (sent.kind === "failed") {
      counters.snapshotSendFailures += 1;
      this.#retryLater(target, sent.reason);
    } else {
      counters.snapshotsSent += 1;
      const { index } = sent.lastIncluded;
      logger.info(`node ${peer} has installed the snapshot up to entry ${index}`);
      this.#reportSent(peer, sent.lastIncluded);
    }
    if (outgoing !== undefined) this.#track(outgoing.stop());
    this.#startNext();
  }

  /** Retries after a backoff, with whichever snapshot is newest by then. */
  #retryLater(target: Target, reason: string): void {
    const { logger, clock } = this.#setup;
    const delayMs = target.backOff.failed();
    const line = `failed to send a snapshot to node ${target.peer}: ${reason}`;
    logger.warn(`${line}; retrying in ${delayMs} ms`);
    target.timer = clock.setTimer(delayMs, () => {
      target.timer = undefined;
      this.#startNext();
    });
  }

  #reportSent(peer: NodeId, lastIncluded: LogId): void {
    this.#targets.delete(peer);
    this.#setup.post({ kind: "snapshotSent", peer, lastIncluded });
  }

  #drop(peer: NodeId): void {
    const target = this.#targets.get(peer);
    if (target === undefined) return;
    this.#targets.delete(peer);
    target.timer?.cancel();
    if (target.outgoing !== undefined) this.#track(target.outgoing.stop());
  }

  #track(work: Promise<void>): void {
    const { logger } = this.#setup;
    const done = work
      .catch((error: unknown) => logger.warn("failed to close a snapshot file", { error }))
      .finally(() => this.#releasing.delete(done));
    this.#releasing.add(done);
  }

  #count(matches: (target: Target) => boolean): number {
    let count = 0;
    for (const target of this.#targets.values()) if (matches(target)) count += 1;
    return count;
  }
}
