import type { BatchId, LogId, LogIndex, NodeId, Term } from "../../base/ids.ts";
import { invariant } from "../../base/invariant.ts";
import type { Effects } from "../effects.ts";
import type { Entry } from "../entry.ts";
import type { MembershipConfiguration } from "../membership/configuration.ts";
import type { Envelope } from "../message.ts";
import { quorumValue, voterSetsOf } from "../quorum/voter-sets.ts";
import type { RaftStatus } from "../status.ts";
import { checkInvariants } from "./check-invariants.ts";
import { checkSent } from "./check-sent.ts";
import { DurableModel, type RecoveredState } from "./durable-model.ts";
import { EntryRegistry } from "./entry-registry.ts";
import { quorumsMeet } from "./quorums-meet.ts";

interface Watched {
  readonly durable: DurableModel;
  previous: RaftStatus;
  /** The term of each entry in the node's in-memory log, by index. */
  terms: Term[];
  appliedTo: LogIndex;
}

interface Committed {
  readonly entry: Entry;
  /** The current term of the first node to commit the entry. */
  readonly inTerm: Term;
}

/**
 * Observes every node of a simulated cluster, across crashes and restarts, and throws at the first
 * step that violates a Raft safety property. It sees only what a driver sees: starts, effects,
 * completed writes and sent messages. The cost of a check does not grow with the length of the run.
 *
 * Each error message starts with the id of the violated invariant: election safety (`I1`), leader
 * append-only (`I2`), log matching (`I3`), leader completeness (`I4`), state machine safety (`I5`),
 * monotonic terms and indexes (`I6`), durability of commits (`I7`), one membership change at a time
 * with overlapping quorums (`I8`), consistent log and snapshot positions (`I9`), or durability
 * before sending (`I11`).
 *
 * @example
 * const checker = new ClusterChecker();
 * checker.started(id, { hardState, base, entries }, node.status());
 * const effects = node.step(input);
 * checker.stepped(id, effects, node.status());
 */
export class ClusterChecker {
  readonly #nodes = new Map<NodeId, Watched>();
  readonly #leaders = new Map<Term, NodeId>();
  readonly #registry = new EntryRegistry();
  /** Committed entries by index. Element 0 is a placeholder for the position before the log. */
  readonly #committed: (Committed | undefined)[] = [undefined];

  /** The highest index committed on any node. A read that starts now must observe it. */
  get committedIndex(): LogIndex {
    return (this.#committed.length - 1) as LogIndex;
  }

  committedEntry(index: LogIndex): Entry | undefined {
    return this.#committed[index]?.entry;
  }

  /** The leader of each term so far. */
  get leaders(): ReadonlyMap<Term, NodeId> {
    return this.#leaders;
  }

  /** Records that a node started from its stored state, initially or after a crash. */
  started(id: NodeId, found: RecoveredState, status: RaftStatus): void {
    const durable = this.#nodes.get(id)?.durable ?? new DurableModel();
    durable.recovered(id, found);
    checkInvariants(status, undefined);
    const terms: Term[] = [];
    terms[found.base.index] = found.base.term;
    const node = { durable, previous: status, terms, appliedTo: status.appliedIndex };
    this.#append(id, node, found.entries);
    this.#nodes.set(id, node);
    const snapshot = durable.snapshot?.index ?? 0;
    invariant(
      snapshot <= status.appliedIndex,
      () => `I9: node ${id} starts at ${status.appliedIndex}, but its snapshot ends at ${snapshot}`,
    );
    checkBase(id, node, status);
    this.#checkQuorums(id, node, status);
  }

  /** Records that a snapshot, created locally or received, is durable on the node. */
  snapshotSaved(id: NodeId, { term, index }: LogId): void {
    const known = this.#committed[index];
    invariant(
      known !== undefined && known.entry.term === term,
      () => `I5: node ${id} has a snapshot of (${term}, ${index}), which is not committed`,
    );
    this.#watched(id).durable.snapshotSaved({ term, index });
  }

  /** Checks one step of a node. */
  stepped(id: NodeId, effects: Effects, status: RaftStatus): void {
    const node = this.#watched(id);
    checkInvariants(status, node.previous);
    const first = effects.append[0];
    if (first !== undefined && node.previous.role === "leader" && status.role === "leader") {
      const last = node.previous.last.index;
      invariant(first.index > last, () => `I2: leader ${id} replaces ${first.index} of ${last}`);
    }
    node.durable.wrote(effects);
    for (const reply of effects.replies) {
      if (reply.kind === "installed") this.#checkInstall(id, node, reply.lastIncluded);
    }
    if (effects.resetLog !== undefined) resetTerms(node, effects.resetLog);
    checkBase(id, node, status);
    this.#append(id, node, effects.append);
    if (status.role === "leader") this.#checkLeader(id, node, status);
    for (const entry of effects.apply) this.#checkApply(id, node, entry, status);
    if (status.configuration !== node.previous.configuration) {
      if (status.role === "leader") checkChange(node, status);
      this.#checkQuorums(id, node, status);
    }
    node.previous = status;
  }

  /** Records that a node's batch and all earlier ones are durable. */
  synced(id: NodeId, batch: BatchId): void {
    this.#watched(id).durable.synced(batch);
  }

  /** Checks a message sent by a node. */
  sent(id: NodeId, envelope: Envelope): void {
    checkSent(id, envelope, this.#watched(id).durable);
  }

  #append(id: NodeId, node: Watched, entries: readonly Entry[]): void {
    for (const entry of entries) {
      const previous = node.terms[entry.index - 1] ?? (0 as Term);
      this.#registry.note(id, entry, previous);
      node.terms.length = entry.index;
      node.terms.push(entry.term);
    }
  }

  #checkLeader(id: NodeId, node: Watched, { term, base }: RaftStatus): void {
    const known = this.#leaders.get(term);
    invariant(
      known === undefined || known === id,
      () => `I1: nodes ${known} and ${id} both lead term ${term}`,
    );
    if (known !== undefined) return;
    this.#leaders.set(term, id);
    for (const committed of this.#committed) {
      // A leader elected late for an earlier term need not have entries committed in later terms.
      if (committed === undefined || committed.inTerm >= term) continue;
      const { index, term: expected } = committed.entry;
      if (index < base.index) continue; // covered by a snapshot, which has only committed entries
      invariant(
        node.terms[index] === expected,
        () => `I4: leader ${id} of term ${term} lacks (${expected}, ${index}), which is committed`,
      );
    }
  }

  /** Checks a snapshot install: the snapshot must be durable and ahead of the applied index. */
  #checkInstall(id: NodeId, node: Watched, { term, index }: LogId): void {
    const saved = node.durable.snapshot;
    invariant(
      saved !== undefined && saved.index >= index,
      () => `I7: node ${id} installs (${term}, ${index}) before it is durable`,
    );
    invariant(
      index > node.appliedTo,
      () => `I5: node ${id} installs ${index} after it applied ${node.appliedTo}`,
    );
    invariant(
      this.#committed[index]?.entry.term === term,
      () => `I5: node ${id} installs (${term}, ${index}), which is not committed`,
    );
    node.appliedTo = index;
  }

  #checkApply(id: NodeId, node: Watched, entry: Entry, status: RaftStatus): void {
    const { index, term } = entry;
    invariant(
      index === node.appliedTo + 1,
      () => `I5: node ${id} applies ${index} after ${node.appliedTo}`,
    );
    node.appliedTo = index;
    invariant(
      node.terms[index] === term,
      () => `I5: node ${id} applies (${term}, ${index}), but its log has term ${node.terms[index]}`,
    );
    const known = this.#committed[index];
    if (known !== undefined) {
      invariant(
        known.entry.term === term,
        () =>
          `I5: node ${id} applies (${term}, ${index}), but another node applied (${known.entry.term}, ${index})`,
      );
      return;
    }
    invariant(
      index === this.#committed.length,
      () => `I5: node ${id} commits ${index} before any node committed ${this.#committed.length}`,
    );
    // Within one step, a leader commits before it changes the configuration.
    const { configuration } = status.role === "leader" ? node.previous : status;
    this.#checkDurable(id, entry, configuration);
    this.#committed.push({ entry, inTerm: status.term });
  }

  /** An entry must be durable on a quorum at the moment it commits. */
  #checkDurable(by: NodeId, { index, term }: Entry, configuration: MembershipConfiguration): void {
    const holds = (id: NodeId) => (this.#nodes.get(id)?.durable.termAt(index) === term ? 1 : 0);
    invariant(
      quorumValue(voterSetsOf(configuration), holds) >= 1,
      () => `I7: node ${by} commits (${term}, ${index}), which is not durable on a majority`,
    );
  }

  /**
   * Checks that quorums overlap among the nodes that have the last committed entry. Only those
   * nodes can win an election or commit further entries.
   */
  #checkQuorums(id: NodeId, node: Watched, { configuration }: RaftStatus): void {
    if (!this.#mayAct(node)) return;
    const own = voterSetsOf(configuration);
    for (const [other, { previous }] of this.#nodes) {
      if (other === id || previous.configuration === configuration) continue;
      if (!this.#mayAct(this.#watched(other))) continue;
      const { logId } = previous.configuration;
      invariant(
        quorumsMeet(own, voterSetsOf(previous.configuration)),
        () =>
          `I8: node ${id} uses the configuration at index ${configuration.logId.index} and node ` +
          `${other} the one at index ${logId.index}, but their quorums do not overlap`,
      );
    }
  }

  #mayAct({ terms }: Watched): boolean {
    const last = this.#committed.length - 1;
    return terms[last] === (this.#committed[last]?.entry.term ?? 0);
  }

  #watched(id: NodeId): Watched {
    const node = this.#nodes.get(id);
    invariant(node !== undefined, () => `node ${id} was never started`);
    return node;
  }
}

/** Compacted entries must be covered by a durable snapshot. */
function checkBase(id: NodeId, { durable }: Watched, { base }: RaftStatus): void {
  const covered = durable.snapshot?.index ?? 0;
  invariant(
    base.index <= covered,
    () =>
      `I9: the log of node ${id} starts after ${base.index}, but its snapshot ends at ${covered}`,
  );
}

function resetTerms(node: Watched, base: LogId): void {
  node.terms = [];
  node.terms[base.index] = base.term;
}
/**
 * A leader may change the configuration only after committing the previous change and an entry in
 * its own term.
 */
function checkChange({ previous, terms }: Watched, status: RaftStatus): void {
  const { id, commitIndex, term } = status;
  const { index } = previous.configuration.logId;
  invariant(
    index <= commitIndex,
    () =>
      `I8: leader ${id} changes the configuration at index ${index} while the commit index is ${commitIndex}`,
  );
  invariant(
    terms[commitIndex] === term,
    () => `I8: leader ${id} changes the configuration before committing anything in term ${term}`,
  );
}
