import type { LogId, LogIndex, NodeId } from "../../../src/base/ids.ts";
import type { Random } from "../../../src/base/ports/random.ts";
import type { Effects, InputEvent } from "../../../src/raft/effects.ts";
import type { MembershipConfiguration } from "../../../src/raft/membership/configuration.ts";
import type { Envelope } from "../../../src/raft/message.ts";
import type { RaftOptions } from "../../../src/raft/options.ts";
import { RaftNode } from "../../../src/raft/raft-node.ts";
import type { ClusterChecker } from "../../../src/raft/testing/cluster-checker.ts";
import { committedConfiguration } from "./committed-configuration.ts";
import { termRunsOf } from "./driven-node.ts";
import { MemoryDisk } from "./memory-disk.ts";
import { at, logId } from "./messages.ts";

/** The callbacks through which a member reports to its test harness. */
export interface MemberHost {
  readonly checker: ClusterChecker;
  /** Called after every step, before its messages are sent. */
  stepped(member: Member, effects: Effects): void;
  /** Called for every message that the member sends. */
  sent(member: Member, envelope: Envelope): void;
}

export interface StartOptions {
  readonly nowMs: number;
  readonly options: RaftOptions;
  /** The configuration before the first log entry. */
  readonly configuration: MembershipConfiguration;
  readonly random: Random;
  readonly nonce: number;
  /** The applied index that survived the restart; at most the durable commit index. */
  readonly appliedIndex?: LogIndex;
}

/**
 * A Raft node with a disk, run as a driver would: writes are numbered and finish later, messages
 * wait for the batch they depend on, and every step and message is checked.
 */
export class Member {
  readonly disk = new MemoryDisk();
  #node: RaftNode | undefined;

  constructor(
    readonly id: NodeId,
    readonly host: MemberHost,
  ) {}

  get running(): boolean {
    return this.#node !== undefined;
  }

  get node(): RaftNode {
    if (this.#node === undefined) throw new Error(`node ${this.id} is not running`);
    return this.#node;
  }

  start(start: StartOptions): void {
    const { disk } = this;
    disk.recover();
    const { hardState, base, entries, snapshot } = disk;
    const appliedIndex = at(Math.max(start.appliedIndex ?? 0, snapshot?.index ?? 0));
    const terms = entries.map((entry) => entry.term);
    const { checker } = this.host;
    const configuration = committedConfiguration(checker, start.configuration, appliedIndex);
    this.#node = new RaftNode({
      ...start,
      id: this.id,
      configuration,
      hardState,
      base,
      last: logId([terms.at(-1) ?? base.term, disk.lastIndex]),
      termRuns: termRunsOf(terms, base.index + 1).map(logId),
      tail: entries.slice(appliedIndex - base.index),
      commitIndex: at(Math.max(disk.commitIndex, appliedIndex)),
      appliedIndex,
    });
    const found = { hardState, base, entries, snapshot };
    this.host.checker.started(this.id, found, this.#node.status());
  }

  step(event: InputEvent, nowMs: number): Effects {
    const { node } = this;
    const effects = node.step({ ...event, nowMs });
    this.host.checker.stepped(this.id, effects, node.status());
    this.host.stepped(this, effects);
    for (const envelope of effects.send) this.#send(envelope);
    for (const envelope of this.disk.take(effects, node.commitIndex)) this.#send(envelope);
    return effects;
  }

  /**
   * Completes the oldest writes, sends the messages that waited for them, and notifies the node.
   */
  persist(count: number, nowMs: number): void {
    const done = this.disk.complete(count);
    if (done === undefined) return;
    this.host.checker.synced(this.id, done.batch);
    for (const envelope of done.released) this.#send(envelope);
    this.step({ kind: "persisted", batch: done.batch }, nowMs);
  }

  /** Stops the node immediately. The first `kept` unfinished writes survive on disk. */
  crash(kept = 0): void {
    this.#node = undefined;
    this.disk.crash(kept);
  }

  /** Records that a complete snapshot, created locally or received, is on disk. */
  saveSnapshot(label: LogId): void {
    if (label.index <= (this.disk.snapshot?.index ?? 0)) return;
    this.disk.snapshot = label;
    this.host.checker.snapshotSaved(this.id, label);
  }

  /** Purges the log up to `index`, which must be on disk and covered by the snapshot. */
  compact(index: LogIndex, nowMs: number): void {
    const term = this.disk.termAt(index);
    if (term === undefined) throw new Error(`node ${this.id} has no entry ${index} on disk`);
    this.step({ kind: "compact", base: { term, index } }, nowMs);
    this.disk.purge({ term, index });
  }

  /** Sends a message that originates in the driver, such as snapshot chunks. */
  send(envelope: Envelope): void {
    this.#send(envelope);
  }

  #send(envelope: Envelope): void {
    this.host.checker.sent(this.id, envelope);
    this.host.sent(this, envelope);
  }
}
