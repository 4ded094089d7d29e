import type { LogId, NodeId } from "../../../src/base/ids.ts";
import type { SnapshotWork } from "../../../src/raft/effects.ts";
import type { InstallSnapshot, SnapshotLabel } from "../../../src/raft/message.ts";
import { ChunkAssembler, snapshotLabel, snapshotMessage } from "../support/chunk-assembler.ts";
import type { Member } from "../support/member.ts";
import { at, id } from "../support/messages.ts";
import { position } from "./render.ts";
import type { ScenarioWorld } from "./scenario-world.ts";

/**
 * Plays the driver's role for snapshots in a scenario. Chunks are received and acknowledged
 * automatically, while the scenario decides when transfers are sent, installed or ended.
 */
export class ScenarioSnapshots {
  readonly #world: ScenarioWorld;
  readonly #assemblers = new Map<NodeId, ChunkAssembler>();
  readonly #sent = new Map<string, SnapshotLabel>();
  #progress: { readonly member: Member; readonly to: NodeId }[] = [];

  constructor(world: ScenarioWorld) {
    this.#world = world;
  }

  /** Saves the node's applied state as a durable snapshot. */
  save(n: number): void {
    const { node } = this.#world.member(n);
    const { appliedIndex: index } = node.status();
    this.#save(n, { term: node.termAt(index)!, index });
  }

  compact(n: number, upTo: number | undefined): void {
    const member = this.#world.member(n);
    member.compact(at(upTo ?? member.disk.snapshot!.index), this.#world.nowMs);
    this.#world.show(`${n} has its log from ${member.disk.base.index + 1} onward`);
  }

  /** Sends chunks of the newest snapshot. */
  transmit(n: number, peer: number, part: { from: number; count: number; of: number }): void {
    const { node, disk } = this.#world.member(n);
    const label = snapshotLabel(disk.snapshot!, n);
    this.#sent.set(`${n}>${peer}`, label);
    const fields = { label, totalChunks: part.of, from: part.from, count: part.count };
    const message = snapshotMessage({ term: node.term, leaderId: id(n), ...fields });
    this.#world.member(n).send({ to: id(peer), message });
  }

  end(n: number, peer: number, failed: boolean): void {
    const lastIncluded = failed ? undefined : this.#sent.get(`${n}>${peer}`)?.lastIncluded;
    this.#world.input(n, { kind: "snapshotSent", peer: id(peer), lastIncluded });
  }

  /** Asks the node to install the snapshot that it has received. */
  install(n: number): void {
    const member = this.#world.member(n);
    const lastIncluded = member.disk.snapshot!;
    const configuration = this.#world.configurationAt(lastIncluded.index);
    this.#world.request(n, (requestId) => {
      return { kind: "snapshotReceived", requestId, lastIncluded, configuration };
    });
  }

  handle(member: Member, work: SnapshotWork): void {
    if (work.kind === "send") this.#world.show(`${member.id} owes ${work.peer} a snapshot`);
    if (work.kind === "chunks") this.#receiveChunks(member, work.from, work.message);
  }

  /** Reports the next needed chunk to each sender. Returns whether there was anything to report. */
  report(): boolean {
    const reports = this.#progress;
    this.#progress = [];
    for (const { member, to } of reports) {
      if (!member.running) continue;
      const { label, nextChunk } = this.#assemblerOf(member.id);
      const progress = { to, lastIncluded: label!, nextChunk };
      this.#world.input(member.id, { kind: "snapshotProgress", ...progress });
    }
    return reports.length > 0;
  }

  #receiveChunks(member: Member, from: NodeId, message: InstallSnapshot): void {
    const gatherer = this.#assemblerOf(member.id);
    const completed = gatherer.take(message);
    const { nextChunk } = gatherer;
    this.#world.show(`${member.id} has ${nextChunk} of ${message.totalChunks} chunks`);
    if (completed) this.#save(member.id, message.label.lastIncluded);
    this.#progress.push({ member, to: from });
  }

  #save(n: number, label: LogId): void {
    this.#world.member(n).saveSnapshot(label);
    this.#world.show(`${n} saves a snapshot up to ${position(label)}`);
  }

  #assemblerOf(memberId: NodeId): ChunkAssembler {
    const known = this.#assemblers.get(memberId) ?? new ChunkAssembler();
    this.#assemblers.set(memberId, known);
    return known;
  }
}
