import type { LogIndex, NodeId, RequestId } from "../../../src/base/ids.ts";
import type { Effects, InputEvent } from "../../../src/raft/effects.ts";
import type { MembershipConfiguration } from "../../../src/raft/membership/configuration.ts";
import type { Envelope } from "../../../src/raft/message.ts";
import { type RaftOptionsInput, resolveRaftOptions } from "../../../src/raft/options.ts";
import { ClusterChecker } from "../../../src/raft/testing/cluster-checker.ts";
import { committedConfiguration } from "../support/committed-configuration.ts";
import { type Arranged, configurationOf } from "../support/driven-node.ts";
import { Member, type MemberHost } from "../support/member.ts";
import { at, entries, id, inTerm } from "../support/messages.ts";
import { effectLines, message as messageText } from "./render.ts";
import { ScenarioSnapshots } from "./scenario-snapshots.ts";

interface InFlight {
  readonly from: NodeId;
  readonly envelope: Envelope;
}

/** The contents of a node's disk before its first start. */
export interface Preset {
  readonly log: readonly number[];
  readonly term: number;
  readonly votedFor: number | undefined;
  readonly promiseMs: number;
  readonly commit: number;
}

/**
 * A fully scripted cluster: the scenario decides when time passes, messages arrive and writes
 * finish. Every step is checked and rendered as text.
 */
export class ScenarioWorld implements MemberHost {
  readonly checker = new ClusterChecker();
  readonly members = new Map<number, Member>();
  readonly snapshots = new ScenarioSnapshots(this);
  /** The output of the current command. */
  readonly lines: string[] = [];
  nowMs = 0;
  quiet = false;
  readonly #cluster: Arranged;
  readonly #options: RaftOptionsInput;
  readonly #random = new Map<number, number>();
  readonly #held = new Set<number>();
  readonly #hanging = new Set<number>();
  readonly #cut = new Set<string>();
  readonly #floors = new Map<RequestId, LogIndex>();
  /** The last index passed to each node's state machine. */
  readonly #handedOut = new Map<NodeId, LogIndex>();
  readonly #logReads: { readonly member: Member; readonly request: Effects["readLog"][number] }[] =
    [];
  #inFlight: InFlight[] = [];
  #requests = 0;
  #starts = 0;

  /** `spare` nodes are not members until they are added, but start with the same configuration. */
  constructor(cluster: Arranged, options: RaftOptionsInput, spare: readonly number[] = []) {
    this.#cluster = cluster;
    this.#options = options;
    const { voters = [], outgoing = [], learners = [] } = cluster;
    for (const n of new Set([...voters, ...outgoing, ...learners, ...spare])) {
      this.members.set(n, new Member(id(n), this));
    }
  }

  preset(n: number, preset: Preset): void {
    const { disk } = this.member(n);
    disk.hardState = {
      term: inTerm(preset.term),
      votedFor: preset.votedFor === undefined ? undefined : id(preset.votedFor),
      minElectionTimeoutMs: preset.promiseMs,
    };
    disk.entries = entries(1, preset.log);
    disk.commitIndex = at(preset.commit);
  }

  start(n: number, options: RaftOptionsInput = {}): void {
    const chance = () => this.#random.get(n) ?? 0;
    this.#handedOut.delete(id(n));
    this.member(n).start({
      nowMs: this.nowMs,
      options: resolveRaftOptions({ ...this.#options, ...options }),
      configuration: configurationOf(this.#cluster),
      random: { next: chance },
      nonce: ++this.#starts,
    });
  }

  /** The configuration that a snapshot at this index contains. */
  configurationAt(index: LogIndex): MembershipConfiguration {
    return committedConfiguration(this.checker, configurationOf(this.#cluster), index);
  }

  crash(n: number): void {
    this.member(n).crash();
  }

  /** Fixes the node's random number, in [0, 1). The default is 0. */
  setRandom(n: number, value: number): void {
    this.#random.set(n, value);
  }

  /** Stops or resumes the automatic completion of the node's writes. */
  hang(n: number, hangs: boolean): void {
    if (hangs) this.#hanging.add(n);
    else this.#hanging.delete(n);
  }

  /** Pauses or resumes the node's state machine. */
  hold(n: number, holds: boolean): void {
    if (holds) this.#held.add(n);
    else this.#held.delete(n);
    if (!holds) this.#apply(this.member(n));
  }

  cut(from: number, to: number): void {
    this.#cut.add(`${from}>${to}`);
  }

  heal(): void {
    this.#cut.clear();
  }

  input(n: number, event: InputEvent): void {
    this.member(n).step(event, this.nowMs);
  }

  request(n: number, make: (requestId: RequestId) => InputEvent): void {
    const requestId = ++this.#requests as RequestId;
    this.#floors.set(requestId, this.checker.committedIndex);
    this.input(n, make(requestId));
  }

  persist(n: number, count = Number.POSITIVE_INFINITY): void {
    const { disk } = this.member(n);
    if (disk.pendingCount === 0) this.show(`${n} has nothing to write`);
    this.member(n).persist(Math.min(count, disk.pendingCount), this.nowMs);
  }

  /** Messages in flight, oldest first, optionally filtered by sender and recipient. */
  inFlight(from?: number, to?: number): InFlight[] {
    return this.#inFlight.filter(
      (sent) =>
        (from === undefined || sent.from === from) && (to === undefined || sent.envelope.to === to),
    );
  }

  deliver(sent: InFlight, keep = false): void {
    if (!keep) this.#inFlight = this.#inFlight.filter((other) => other !== sent);
    const { to, message } = sent.envelope;
    const receiver = this.member(to);
    if (!receiver.running) return;
    this.show(`${sent.from} > ${to} ${messageText(message)}`);
    receiver.step({ kind: "receive", from: sent.from, message }, this.nowMs);
  }

  drop(sent: InFlight): void {
    this.#inFlight = this.#inFlight.filter((other) => other !== sent);
    this.show(`lost: ${sent.from} > ${sent.envelope.to} ${messageText(sent.envelope.message)}`);
  }

  answerLogRead(n: number, succeeds: boolean): void {
    const found = this.#logReads.findIndex((read) => read.member.id === n);
    const read = this.#logReads.splice(found, 1)[0];
    if (found < 0 || read === undefined) throw new Error(`node ${n} has no pending log read`);
    const { peer, from, to } = read.request;
    const entries = succeeds ? read.member.disk.read(from, to) : undefined;
    this.input(n, { kind: "logRead", peer, from, entries });
  }

  /** Completes all writes and delivers all messages among these nodes until they are idle. */
  stabilize(among: readonly number[]): void {
    for (let turns = 0; turns < 1000; turns++) {
      const sent = this.#inFlight.find(
        ({ from, envelope }) => among.includes(from) && among.includes(envelope.to),
      );
      const writing = among.find((n) => {
        const { running, disk } = this.member(n);
        return running && disk.pendingCount > 0 && !this.#hanging.has(n);
      });
      if (this.snapshots.report()) continue;
      if (writing !== undefined) this.persist(writing);
      else if (sent !== undefined) this.deliver(sent);
      else return;
    }
    throw new Error("message storm: still not idle after 1000 deliveries");
  }

  show(line: string): void {
    if (!this.quiet) this.lines.push(line);
  }

  member(n: number): Member {
    const member = this.members.get(n);
    if (member === undefined) throw new Error(`there is no node ${n}`);
    return member;
  }

  stepped(member: Member, effects: Effects): void {
    for (const line of effectLines(member.id, effects)) this.show(line);
    const last = effects.apply.at(-1);
    if (last !== undefined) this.#handedOut.set(member.id, last.index);
    for (const work of effects.snapshots) this.snapshots.handle(member, work);
    for (const request of effects.readLog) this.#logReads.push({ member, request });
    for (const reply of effects.replies) {
      const floor = this.#floors.get(reply.requestId);
      if (reply.kind === "readIndex" && reply.index < floor!) {
        throw new Error(
          `I10: read ${reply.requestId} is served at index ${reply.index}, but ${floor} was committed when it began`,
        );
      }
    }
  }

  sent(member: Member, envelope: Envelope): void {
    const lost = this.#cut.has(`${member.id}>${envelope.to}`);
    if (!lost) this.#inFlight.push({ from: member.id, envelope });
  }

  /** Reports applied entries to each node, and snapshot progress to each sender. */
  applyAll(): void {
    this.snapshots.report();
    for (const member of this.members.values()) {
      if (member.running && !this.#held.has(member.id)) this.#apply(member);
    }
  }

  #apply(member: Member): void {
    const upTo = this.#handedOut.get(member.id) ?? at(0);
    if (upTo > member.node.status().appliedIndex) {
      member.step({ kind: "applied", upTo }, this.nowMs);
    }
  }
}
