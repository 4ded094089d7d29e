import {
  Backoff,
  EngineError,
  type EngineErrorCode,
  type Entry,
  type Member,
  type NodeId,
  sleep,
  type Term,
} from "@d-engine/core";
import type { BootstrapGate, WaitingNode } from "../driver/membership/bootstrap-gate.js";
import { firstOthers } from "./first-others.js";
import type { FoundingSetup } from "./founding-setup.js";
import {
  ASKS_AGAIN,
  JOINS_AGAIN,
  notAdded,
  notAllMet,
  replaced,
  waitingFor,
} from "./founding-words.js";
import { refusePeer, removedReason } from "./handshake.js";
import { maskedGreeting } from "./instance-mask.js";
import {
  decodeGreeting,
  encodeGreetRequest,
  type Greeting,
  type Introduction,
} from "./introduction.js";
import { LoggedMembers } from "./logged-members.js";
import type { PeerProof } from "./peer-proof.js";

/** Pauses before a member is asked again double from the first to the last. */
const pauseFirstMs = 50;
const pauseMaxMs = 1_000;
/** Members that are started together find each other sooner. */
const toldAfterMs = 3_000;
/** How often a leader looks whether all members are recorded. */
const lookEveryMs = 5;

/**
 * Keeps members that have nothing from founding a cluster beside the one that has the data.
 *
 * - A cluster that exists wins: an empty node that others know as another directory never takes part.
 * - A cluster is founded by all of its first members, once: an empty node takes part when each of them has
 *   said that it is new, too. A majority is not enough, as the one that is missing may have the data.
 * - A leader takes the first command of a client when all members are recorded. So whoever has data
 *   knows the directories of all, and who comes back with another one is told.
 *
 * Nothing is asked once the log has an entry.
 */
export class ClusterBootstrap implements BootstrapGate {
  /** Told of a directory that nothing speaks against and that is not recorded. */
  onUnknown: ((peer: Introduction) => void) | undefined;
  /** Told of a member that has shown the newest start of its directory, whether that is recorded yet or not. */
  onMember: ((peer: Introduction) => void) | undefined;
  /** Where the leader is that this node follows, for members that cannot find it. */
  leaderAddress: () => string | undefined = () => undefined;
  readonly #setup: FoundingSetup;
  readonly #others: readonly Member[];
  readonly #logged = new LoggedMembers();
  /** Who has said that it is new. */
  readonly #empty = new Set<NodeId>();
  /** What keeps the others from having said so, for people. */
  readonly #missing = new Map<NodeId, string>();
  /** Whether one of them belongs to another cluster. */
  #hasMetStrangers = false;
  /** Callers whose answer is awaited. */
  readonly #askedBack = new Set<NodeId>();
  readonly #isFounder: boolean;
  #mayTakePart: boolean;
  #takesCommands = false;
  #node: WaitingNode | undefined;
  /** The newest that a member was in. */
  #termMet = 0 as Term;
  #hasEnded = false;

  constructor(setup: FoundingSetup) {
    const { identity, isEmpty, foundWithout, addresses } = setup;
    this.#setup = setup;
    this.#others = firstOthers(identity, addresses);
    const isFounder = identity.joinedAt === 0 && this.#others.length > 0;
    this.#isFounder = isFounder;
    this.#mayTakePart = !isFounder || !isEmpty;
    this.#takesCommands = !isFounder;
    for (const { id } of this.#others) {
      if (!foundWithout.includes(id)) this.#missing.set(id, "no answer");
    }
  }

  get refusal(): EngineError | undefined {
    if (this.#mayTakePart) return undefined;
    return new EngineError("CLUSTER_UNAVAILABLE", this.#waiting());
  }

  begin(node: WaitingNode): void {
    this.#node = node;
    if (this.#mayTakePart) return;
    for (const member of this.#others) void this.#ask(member);
    void this.#tellPeople();
  }

  end(): void {
    this.#hasEnded = true;
  }

  logged(entries: readonly Entry[]): void {
    if (!this.#takesCommands) this.#logged.add(entries);
  }

  get takesCommands(): boolean {
    this.#takesCommands ||= this.#hasData || this.#unrecorded().length === 0;
    return this.#takesCommands;
  }

  async whenTakingCommands(timeoutMs: number): Promise<void> {
    const { clock } = this.#setup;
    const deadlineMs = clock.nowMs() + timeoutMs;
    while (!this.takesCommands && !this.#hasEnded) {
      if (!(clock.nowMs() < deadlineMs)) {
        throw new EngineError("CLUSTER_UNAVAILABLE", notAllMet(this.#unrecorded()));
      }
      await sleep(this.#setup.clock, lookEveryMs, { ref: false });
    }
  }

  /** What this node says to one that introduces itself, and has proved who it is. */
  greeted(from: Introduction): Greeting {
    this.#metCaller(from);
    const judged = this.#judge(from);
    const { applied } = this.#setup;
    const mustJoin = this.#wasAdded(from.nodeId);
    // Whoever must join is recorded when it does.
    if (judged.standing === "unknown" && !mustJoin) this.onUnknown?.(from);
    const knownAs = this.#instanceOf(from.nodeId) ?? applied.formerInstanceOf(from.nodeId);
    const { lastApplied } = applied;
    const leaderAddress = this.leaderAddress();
    const known = { ...judged, knownAs, mustJoin, lastApplied, leaderAddress };
    const greeting = { from: this.introduction, ...known };
    return this.#isStranger(from) ? maskedGreeting(greeting) : greeting;
  }

  /** Whether instance ids are credentials here, and the caller has shown neither a current nor a former one. */
  #isStranger({ nodeId, instanceId }: Introduction): boolean {
    const { guard, applied } = this.#setup;
    if (guard?.isActive !== true) return false;
    const recorded = [this.#instanceOf(nodeId), applied.formerInstanceOf(nodeId)];
    return !recorded.includes(instanceId);
  }

  /**
   * Stops a first member whose id the log gives to another directory. The record of a lost directory may still have
   * been on its way when everybody was asked, and the members would refuse this one at their next connection.
   */
  tick(): void {
    const { applied, identity } = this.#setup;
    if (!this.#isFounder || this.#hasEnded) return;
    const known = applied.instanceOf(identity.nodeId);
    if (known === undefined || known === identity.instanceId) return;
    this.#end("NODE_REPLACED", `${replaced(this.introduction, known)} on an empty directory`);
  }

  /**
   * A caller that has been through an election may know another directory under this node's id, and only its answer
   * says so (rule F2).
   */
  #metCaller(from: Introduction): void {
    if (from.term === 0) return this.#met(from);
    const { nodeId, clusterId, address } = from;
    const member = this.#others.find(({ id }) => id === nodeId);
    if (this.#isOver || member === undefined || !this.#missing.has(nodeId)) return;
    if (clusterId !== this.#setup.identity.clusterId || this.#askedBack.has(nodeId)) return;
    this.#askedBack.add(nodeId);
    const asked = this.#askOnce({ ...member, address: address ?? member.address });
    void asked.finally(() => this.#askedBack.delete(nodeId));
  }

  #instanceOf(id: NodeId): string | undefined {
    const { applied } = this.#setup;
    return applied.instanceOf(id) ?? this.#logged.instanceOf(id, applied.lastApplied);
  }

  /** Whether an entry of the log has made the node a member, and not the founding of the cluster. */
  #wasAdded(id: NodeId): boolean {
    const { applied, identity } = this.#setup;
    const member = this.#node?.configuration().members.find((each) => each.id === id);
    if (member === undefined) return false;
    const first = identity.bootstrap.members.find((each) => each.id === id);
    return first?.status !== member.status || applied.formerInstanceOf(id) !== undefined;
  }

  get #hasData(): boolean {
    return this.#setup.applied.hasData || this.#logged.hasData;
  }

  /** What this node says of itself. */
  get introduction(): Introduction {
    const { identity, starts, address } = this.#setup;
    const { clusterId, nodeId, instanceId } = identity;
    const term = this.#node?.term() ?? (0 as Term);
    return {
      clusterId,
      nodeId,
      instanceId,
      // A node that has joined is proof of a cluster, even before it has been sent anything.
      hasData: this.#hasData || identity.joinedAt > 0,
      start: starts.own,
      term,
      address,
    };
  }

  #judge(from: Introduction): Pick<Greeting, "standing" | "reason"> {
    const { identity, applied } = this.#setup;
    const removedBy = applied.removalOf?.(from.nodeId, from.instanceId);
    if (removedBy !== undefined) {
      return { standing: "removed", reason: removedReason(from, removedBy) };
    }
    const known = (id: NodeId) => this.#instanceOf(id);
    const directory = { lastApplied: applied.lastApplied, instanceOf: known };
    const reason = refusePeer(identity, from, directory);
    if (reason === undefined) {
      if (known(from.nodeId) === undefined && !applied.isMember(from.nodeId)) {
        return { standing: "removed", reason: notAdded(from.nodeId) };
      }
      const { starts } = this.#setup;
      const start = starts.judge(from, true);
      if (start.kind === "outdated") return { standing: "outdated", reason: start.reason };
      // A greeting must not redirect the log of a member that has yet to join.
      const mustJoinFirst = this.#isStranger(from) && this.#wasAdded(from.nodeId);
      if (start.kind === "current" && !mustJoinFirst) {
        if (known(from.nodeId) !== undefined) starts.met(from);
        this.onMember?.(from);
      }
      return { standing: known(from.nodeId) === undefined ? "unknown" : "known", reason: "" };
    }
    const isPeer = from.clusterId === identity.clusterId && from.nodeId !== identity.nodeId;
    if (!isPeer) return { standing: "foreign", reason };
    return { standing: "replaced", reason: replaced(from, known(from.nodeId)) };
  }

  /**
   * Asks these members once what they know of this node, also where the settings have them. Resolves to the words of one for whom it needs another data
   * directory: this one is outdated, or was removed and its place is free. `undefined` when nobody says so, or nobody
   * answers.
   */
  async objection(members: readonly Member[]): Promise<string | undefined> {
    const { greet, secret, identity, addresses = [] } = this.#setup;
    const headers = secret?.sign({}, identity) ?? {};
    const others = members.filter(({ id }) => id !== identity.nodeId);
    const places = new Set([...others, ...addresses].map(({ address }) => address));
    const request = encodeGreetRequest(this.introduction);
    const answers = [...places].map(async (address) => {
      const heard = await greet(address, request, headers);
      const greeting = typeof heard === "string" ? undefined : decodeGreeting(heard.body);
      if (typeof heard === "string" || greeting === undefined) return undefined;
      const { from, reason } = greeting;
      const isOther = others.some(({ id }) => id === from.nodeId);
      const isMember = isOther && from.clusterId === identity.clusterId;
      if (!isMember || secret?.refuse(heard.headers, from) !== undefined) return undefined;
      if (!this.#needsAnother(greeting)) return undefined;
      return `node ${from.nodeId} at ${address} says: ${reason}`;
    });
    return (await Promise.all(answers)).find((reason) => reason !== undefined);
  }

  #needsAnother({ standing, mustJoin, knownAs }: Greeting): boolean {
    if (standing === "outdated") return true;
    const { mayReplace, identity } = this.#setup;
    const isFree = standing === "removed" && mustJoin && knownAs === identity.instanceId;
    return isFree && mayReplace === true;
  }

  /** Asks one member until it does not matter any more. */
  async #ask(member: Member): Promise<void> {
    const backoff = new Backoff({ firstMs: pauseFirstMs, maxMs: pauseMaxMs });
    while (!this.#isOver) {
      await this.#askOnce(member);
      if (!this.#isOver) await sleep(this.#setup.clock, backoff.nextMs(), { ref: false });
    }
  }

  async #askOnce(member: Member): Promise<void> {
    const { greet, secret, identity } = this.#setup;
    const headers = secret?.sign({}, identity) ?? {};
    const heard = await greet(member.address, encodeGreetRequest(this.introduction), headers);
    if (this.#isOver) return;
    if (typeof heard === "string") this.#lacks(member, heard);
    else this.#heard(member, decodeGreeting(heard.body), heard.headers);
  }

  #heard(
    member: Member,
    greeting: Greeting | undefined,
    headers: Parameters<PeerProof["refuse"]>[0],
  ): void {
    if (greeting === undefined) return this.#lacks(member, "its answer cannot be read");
    const { from, standing, reason } = greeting;
    const unproved = this.#setup.secret?.refuse(headers, from);
    if (unproved !== undefined) return this.#lacks(member, unproved);
    if (from.nodeId !== member.id) return this.#lacks(member, `node ${from.nodeId} answers there`);
    if (from.clusterId !== this.#setup.identity.clusterId || standing === "foreign") {
      this.#hasMetStrangers = true;
      return this.#lacks(member, reason);
    }
    const says = `node ${member.id} at ${member.address} says: `;
    if (standing === "replaced" || standing === "outdated" || standing === "removed") {
      const code = standing === "removed" ? "NODE_REMOVED" : "NODE_REPLACED";
      if (standing !== "replaced" || this.#setup.mayReplace !== true)
        this.#end(code, says + reason);
      else this.#end("CLUSTER_UNAVAILABLE", `${says}${reason}; ${ASKS_AGAIN}`);
    } else if (greeting.mustJoin) {
      this.#end("CLUSTER_UNAVAILABLE", `${says}this node was added anew; ${JOINS_AGAIN}`);
    } else {
      this.#met(from);
      if (standing === "known") this.#takePart(`node ${member.id} knows this node`);
      else if (from.hasData) this.#lacks(member, "it has data but has not recorded this node yet");
    }
  }

  #end(code: EngineErrorCode, message: string): void {
    this.#hasEnded = true;
    this.#node?.expel(new EngineError(code, message));
  }

  #met({ nodeId, clusterId, hasData, term }: Introduction): void {
    if (this.#mayTakePart || clusterId !== this.#setup.identity.clusterId) return;
    if (term > this.#termMet) this.#termMet = term;
    if (hasData) return;
    this.#empty.add(nodeId);
    this.#missing.delete(nodeId);
    if (this.#missing.size === 0) this.#takePart("all first members are new");
  }

  /** An earlier directory under this id may have voted in elections that the members went through. */
  #takePart(why: string): void {
    if (this.#termMet > 0) this.#node?.abstain(this.#termMet);
    this.#mayTakePart = true;
    this.#setup.logger.info(`this node takes part in its cluster: ${why}`);
  }

  #lacks({ id }: Member, why: string): void {
    if (this.#empty.has(id) || this.#setup.foundWithout.includes(id)) return;
    this.#missing.set(id, why);
  }

  get #isOver(): boolean {
    return this.#mayTakePart || this.#hasEnded;
  }

  /** Members that whoever has data has to know. */
  #unrecorded(): readonly Member[] {
    const { applied, foundWithout, identity } = this.#setup;
    return identity.bootstrap.members.filter(({ id }) => {
      return applied.isMember(id) && !foundWithout.includes(id) && !applied.instanceOf(id);
    });
  }

  async #tellPeople(): Promise<void> {
    let told = "";
    for (;;) {
      await sleep(this.#setup.clock, toldAfterMs, { ref: false });
      if (this.#isOver) return;
      const line = this.#waiting();
      if (line !== told) this.#setup.logger.warn(line);
      told = line;
    }
  }

  #waiting(): string {
    return waitingFor(this.#others, this.#missing, this.#hasMetStrangers);
  }
}
