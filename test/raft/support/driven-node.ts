import type { BatchId, RequestId } from "../../../src/base/ids.ts";
import type { Random } from "../../../src/base/ports/random.ts";
import type { Effects, InputEvent } from "../../../src/raft/effects.ts";
import type { MembershipChange } from "../../../src/raft/entry.ts";
import type { MembershipConfiguration } from "../../../src/raft/membership/configuration.ts";
import type { Message } from "../../../src/raft/message.ts";
import { type RaftOptionsInput, resolveRaftOptions } from "../../../src/raft/options.ts";
import { RaftNode } from "../../../src/raft/raft-node.ts";
import type { RaftNodeSetup } from "../../../src/raft/state.ts";
import type { RaftStatus } from "../../../src/raft/status.ts";
import {
  at,
  entries,
  id,
  inTerm,
  logId,
  type Position,
  preVoteAnswer,
  voteAnswer,
} from "./messages.ts";

/** A node's state before its first step. Omitted fields get simple defaults. */
export interface Arranged {
  readonly id?: number;
  /** The voters, or the incoming half of a joint configuration. */
  readonly voters?: readonly number[];
  readonly outgoing?: readonly number[];
  readonly learners?: readonly number[];
  /** The position before the first entry; (0, 0) unless the log has been compacted. */
  readonly base?: Position;
  /** The term of each log entry after `base`. */
  readonly log?: readonly number[];
  readonly term?: number;
  readonly votedFor?: number;
  /** The persisted election timeout. Defaults to the configured one. */
  readonly promiseMs?: number;
  readonly commit?: number;
  readonly applied?: number;
  readonly options?: RaftOptionsInput;
  readonly nowMs?: number;
  /** Each member's zone, by id. */
  readonly zones?: Readonly<Record<number, string>>;
  /** The current addresses of members that have moved, by id. */
  readonly moved?: Readonly<Record<number, string>>;
  /** A fixed random number or a random source. 0 makes every timeout exactly the minimum. */
  readonly random?: number | Random;
}

export function configurationOf(arranged: Arranged): MembershipConfiguration {
  const voters = arranged.voters ?? [1, 2, 3];
  const learners = arranged.learners ?? [];
  const members = [
    ...voters.map((n) => ({ id: id(n), address: `n${n}`, status: "active" as const })),
    ...learners.map((n) => ({ id: id(n), address: `n${n}`, status: "promotable" as const })),
  ].sort((a, b) => a.id - b.id);
  return { logId: logId([0, 0]), members, outgoingVoters: arranged.outgoing?.map(id) };
}

/** Converts a log written as a list of terms into the first position of each term. */
export function termRunsOf(terms: readonly number[], first = 1): Position[] {
  return terms.flatMap((term, offset) =>
    term === terms[offset - 1] ? [] : [[term, first + offset] as const],
  );
}

function randomOf(random: number | Random): Random {
  return typeof random === "number" ? { next: () => random } : random;
}

export function setupOf(arranged: Arranged): RaftNodeSetup {
  const log = arranged.log ?? [];
  const base = arranged.base ?? [0, 0];
  const lastTerm = log.at(-1) ?? base[0];
  const options = resolveRaftOptions(arranged.options);
  const commit = arranged.commit ?? base[1];
  return {
    id: id(arranged.id ?? 1),
    options,
    hardState: {
      term: inTerm(arranged.term ?? lastTerm),
      votedFor: arranged.votedFor === undefined ? undefined : id(arranged.votedFor),
      minElectionTimeoutMs: arranged.promiseMs ?? options.electionTimeoutMs,
    },
    base: logId(base),
    last: logId([lastTerm, base[1] + log.length]),
    termRuns: termRunsOf(log, base[1] + 1).map(logId),
    tail: entries(base[1] + 1, log),
    commitIndex: at(commit),
    appliedIndex: at(arranged.applied ?? commit),
    configuration: configurationOf(arranged),
    nowMs: arranged.nowMs ?? 0,
    random: randomOf(arranged.random ?? 0),
    nonce: 7,
    zoneOf: (member) => arranged.zones?.[member],
    movedTo: (member) => arranged.moved?.[member],
  };
}

/** A single node with a manual clock. Tracks batch numbers as a driver would. */
export class DrivenNode {
  readonly node: RaftNode;
  nowMs: number;
  #batch = 0 as BatchId;
  #requests = 0;

  constructor(arranged: Arranged = {}) {
    const setup = setupOf(arranged);
    this.node = new RaftNode(setup);
    this.nowMs = setup.nowMs;
  }

  get status(): RaftStatus {
    return this.node.status();
  }

  step(event: InputEvent): Effects {
    const effects = this.node.step({ ...event, nowMs: this.nowMs });
    this.#batch = effects.batch;
    return effects;
  }

  tick(afterMs = 0): Effects {
    this.nowMs += afterMs;
    return this.step({ kind: "tick" });
  }

  receive(from: number, message: Message): Effects {
    return this.step({ kind: "receive", from: id(from), message });
  }

  /** Makes everything written so far durable. */
  persist(): Effects {
    return this.step({ kind: "persisted", batch: this.#batch });
  }

  /** Proposes one entry for each string or byte array. */
  propose(...commands: readonly (string | Uint8Array)[]): Effects {
    const bytes = commands.map((c) =>
      typeof c === "string" ? Uint8Array.from(c, (l) => l.charCodeAt(0)) : c,
    );
    return this.step({ kind: "propose", requestId: this.nextRequest(), commands: bytes });
  }

  /** Proposes a membership change. */
  change(change: MembershipChange, version?: number): Effects {
    const seen = version === undefined ? undefined : at(version);
    const requestId = this.nextRequest();
    return this.step({ kind: "changeMembership", requestId, change, version: seen });
  }

  read(): Effects {
    return this.step({ kind: "read", requestId: this.nextRequest() });
  }

  nextRequest(): RequestId {
    return ++this.#requests as RequestId;
  }
}

/** Returns a candidate in the next term, by granting all of its pre-votes. */
export function arrangeCandidate(arranged: Arranged = {}): DrivenNode {
  const driven = new DrivenNode(arranged);
  driven.tick(2 * resolveRaftOptions(arranged.options).electionTimeoutMs);
  const { term } = driven.status;
  for (const peer of votersBut(driven)) {
    if (driven.status.role !== "preCandidate") break;
    driven.receive(peer, preVoteAnswer({ term, campaignTerm: term + 1, granted: true }));
  }
  driven.persist();
  return driven;
}

/** Returns the leader of the term after `arranged.term`, with its noop durable. */
export function arrangeLeader(arranged: Arranged = {}): DrivenNode {
  const driven = arrangeCandidate(arranged);
  for (const peer of votersBut(driven)) {
    if (driven.status.role === "leader") break;
    driven.receive(peer, voteAnswer(driven.status.term, true));
  }
  driven.persist();
  return driven;
}

function votersBut(driven: DrivenNode): number[] {
  const { configuration, id: self } = driven.status;
  const incoming = configuration.members.filter((m) => m.status === "active").map((m) => m.id);
  const all = new Set<number>([...incoming, ...(configuration.outgoingVoters ?? [])]);
  all.delete(self);
  return [...all];
}
