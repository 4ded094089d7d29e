import { EngineError, type EngineErrorCode } from "../../../base/errors.ts";
import type { NodeId, Term } from "../../../base/ids.ts";
import { Backoff } from "../../../base/timing/backoff.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import type { Entry } from "../../../raft/entry.ts";
import type { Member } from "../../../raft/membership/configuration.ts";
import type { BootstrapGate, WaitingNode } from "../driver/membership/bootstrap-gate.ts";
import { BASE_LEVEL, FEATURE_LEVEL } from "../kv-node/feature-gate.ts";
import {
  ASKS_AGAIN,
  JOINS_AGAIN,
  notAdded,
  notAllRecorded,
  replaced,
  waitingFor,
} from "./bootstrap-messages.ts";
import type { BootstrapSetup } from "./bootstrap-setup.ts";
import { refusePeer, removedReason } from "./handshake.ts";
import { maskedGreeting } from "./instance-mask.ts";
import {
  decodeGreeting,
  encodeGreetRequest,
  type Greeting,
  type Introduction,
} from "./introduction.ts";
import { LoggedMembers } from "./logged-members.ts";
import { refuseOldRelease } from "./old-release.ts";
import { otherInitialMembers } from "./other-initial-members.ts";
import type { PeerProof } from "./peer-proof.ts";
import { RESCUE_ADVICE } from "./rescue-advice.ts";

/** Initial and maximum backoff between handshakes with a member. */
const backoffFirstMs = 50;
const backoffMaxMs = 1_000;
/** Delay before warning. Members that start together find each other sooner than this. */
const warnAfterMs = 3_000;
/** How often a leader checks whether all members' data directories are recorded. */
const checkEveryMs = 5;

/**
 * Prevents empty members (those with no log or snapshot) from bootstrapping a second cluster next
 * to the one that has the data.
 *
 * - An existing cluster takes precedence. An empty node never participates if other members have
 *   recorded a different data directory for its ID.
 * - Bootstrap happens once and needs all initial members. An empty node participates once every
 *   other initial member has confirmed that it is empty too. A majority is not enough, because the
 *   missing member may have the data.
 * - A leader accepts no client writes until the log records every member's data directory. So any
 *   node with data knows all of these directories, and can detect a member that returns with a
 *   different one.
 *
 * A node whose log is not empty skips the bootstrap handshake.
 */
export class ClusterBootstrap implements BootstrapGate {
  /** Called for an acceptable peer whose data directory is not recorded in the log yet. */
  onUnknown: ((peer: Introduction) => void) | undefined;
  /** Called when a member presents its newest incarnation, even if its directory is unrecorded. */
  onMember: ((peer: Introduction) => void) | undefined;
  /** Returns the address of this node's leader, for members that cannot find it. */
  leaderAddress: () => string | undefined = () => undefined;
  readonly #setup: BootstrapSetup;
  readonly #others: readonly Member[];
  readonly #logged = new LoggedMembers();
  /** Members that have confirmed that they are new. */
  readonly #empty = new Set<NodeId>();
  /** A human-readable reason for each member that has not confirmed yet. */
  readonly #missing = new Map<NodeId, string>();
  /** Whether any initial member turned out to belong to another cluster. */
  #sawForeignCluster = false;
  /** Peers that contacted this node and that it is now querying in return. */
  readonly #askedBack = new Set<NodeId>();
  readonly #isInitialMember: boolean;
  #mayParticipate: boolean;
  #takesCommands = false;
  #node: WaitingNode | undefined;
  /** The highest term reported by any member. */
  #highestTermSeen = 0 as Term;
  /** Members whose latest response reported log entries. */
  readonly #withEntries = new Set<NodeId>();
  #hasLogged: boolean;
  #hasEnded = false;

  constructor(setup: BootstrapSetup) {
    const { identity, isEmpty, foundWithout, addresses } = setup;
    this.#setup = setup;
    this.#hasLogged = !isEmpty;
    this.#others = otherInitialMembers(identity, addresses);
    const isInitialMember = identity.joinedAt === 0 && this.#others.length > 0;
    this.#isInitialMember = isInitialMember;
    this.#mayParticipate = !isInitialMember || !isEmpty;
    this.#takesCommands = !isInitialMember;
    for (const { id } of this.#others) {
      if (!foundWithout.includes(id)) this.#missing.set(id, "no answer");
    }
  }

  get refusal(): EngineError | undefined {
    if (this.#mayParticipate) return undefined;
    return new EngineError("CLUSTER_UNAVAILABLE", this.#waiting());
  }

  begin(node: WaitingNode): void {
    this.#node = node;
    if (this.#mayParticipate) return;
    for (const member of this.#others) void this.#ask(member);
    void this.#warnWhileWaiting();
  }

  end(): void {
    this.#hasEnded = true;
  }

  logged(entries: readonly Entry[]): void {
    this.#hasLogged ||= entries.length > 0;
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
        throw new EngineError("CLUSTER_UNAVAILABLE", notAllRecorded(this.#unrecorded()));
      }
      await sleep(this.#setup.clock, checkEveryMs, { ref: false });
    }
  }

  /** Returns the handshake response for an authenticated caller. */
  greeted(from: Introduction): Greeting {
    this.#noteCaller(from);
    const judged = this.#judge(from);
    const { applied } = this.#setup;
    const mustJoin = this.#wasAdded(from.nodeId);
    // A node that must join is recorded when it joins.
    if (judged.standing === "unknown" && !mustJoin) this.onUnknown?.(from);
    const knownAs = this.#instanceOf(from.nodeId) ?? applied.formerInstanceOf(from.nodeId);
    const { lastApplied } = applied;
    const leaderAddress = this.leaderAddress();
    const known = { ...judged, knownAs, mustJoin, lastApplied, leaderAddress };
    const log = { hasEntries: this.#hasEntries, ...this.#setup.data?.position };
    const greeting = { from: this.introduction, ...known, ...log };
    return this.#isStranger(from) ? maskedGreeting(greeting) : greeting;
  }

  /** Whether instance IDs act as credentials and the caller's ID is neither current nor former. */
  #isStranger({ nodeId, instanceId }: Introduction): boolean {
    const { guard, applied } = this.#setup;
    if (guard?.isActive !== true) return false;
    const recorded = [this.#instanceOf(nodeId), applied.formerInstanceOf(nodeId)];
    return !recorded.includes(instanceId);
  }

  /**
   * Stops this node if it is an initial member and the log assigns its ID to another data
   * directory. The entry that records the lost directory may still have been in flight during the
   * handshakes, and the other members would refuse this node on their next connection.
   */
  tick(): void {
    const { applied, identity } = this.#setup;
    if (!this.#isInitialMember || this.#hasEnded) return;
    const known = applied.instanceOf(identity.nodeId);
    if (known === undefined || known === identity.instanceId) return;
    this.#end("NODE_REPLACED", `${replaced(this.introduction, known)} on an empty directory`);
  }

  /**
   * Handles an inbound handshake. A caller that has seen an election may have another data
   * directory on record for this node's ID. Only a response from that caller would reveal this, so
   * query it (rule: cluster-bootstrap).
   */
  #noteCaller(from: Introduction): void {
    if (from.term === 0) return this.#notePeer(from);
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

  /** Whether the node was added by a log entry rather than at bootstrap. */
  #wasAdded(id: NodeId): boolean {
    const { applied, identity } = this.#setup;
    const member = this.#node?.configuration().members.find((each) => each.id === id);
    if (member === undefined) return this.#setup.isBeingAdded?.(id) === true;
    const first = identity.bootstrap.members.find((each) => each.id === id);
    return first?.status !== member.status || applied.formerInstanceOf(id) !== undefined;
  }

  get #hasEntries(): boolean {
    return this.#hasLogged || this.#setup.applied.lastApplied > 0;
  }

  get #hasData(): boolean {
    return this.#setup.applied.hasData || this.#logged.hasData;
  }

  /** This node's side of the handshake. */
  get introduction(): Introduction {
    const { identity, starts, address } = this.#setup;
    const { clusterId, nodeId, instanceId } = identity;
    const term = this.#node?.term() ?? (0 as Term);
    return {
      clusterId,
      nodeId,
      instanceId,
      // Having joined proves that a cluster exists, even before the node receives any data.
      hasData: this.#hasData || identity.joinedAt > 0,
      start: starts.own,
      term,
      address,
      ...(starts.isCopy && { isCopy: true }),
      featureLevel: FEATURE_LEVEL,
      ...this.#setup.data?.introduction,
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
      // After a restart, the entry that added the node again may not be applied yet.
      const isMember = applied.isMember(from.nodeId) || this.#wasAdded(from.nodeId);
      if (known(from.nodeId) === undefined && !isMember) {
        return { standing: "removed", reason: notAdded(from.nodeId) };
      }
      const { starts, data } = this.#setup;
      // The starts of a member with another history prove nothing. A majority decides that conflict.
      const conflict = this.#isStranger(from) ? undefined : data?.heard(from);
      if (conflict !== undefined) return { standing: "known", reason: conflict };
      const start = starts.judge(from, true);
      if (start.kind === "outdated") return { standing: "outdated", reason: start.reason };
      // An unverified handshake must not redirect replication for a member that has yet to join.
      const mustJoinFirst = this.#isStranger(from) && this.#wasAdded(from.nodeId);
      if (start.kind === "current" && !mustJoinFirst) {
        if (known(from.nodeId) !== undefined) starts.met(from);
        this.onMember?.(from);
      }
      const standing = known(from.nodeId) === undefined ? "unknown" : "known";
      return { standing, reason: start.kind === "contended" ? start.reason : "" };
    }
    const isPeer = from.clusterId === identity.clusterId && from.nodeId !== identity.nodeId;
    if (!isPeer) return { standing: "foreign", reason };
    return { standing: "replaced", reason: replaced(from, known(from.nodeId)) };
  }

  /** The reason why this node has given up its data directory, if it has. */
  get abandoned(): string | undefined {
    return this.#setup.starts.abandoned;
  }

  /**
   * Queries each member once, at both its known and its configured address. Resolves to a reason if
   * a member reports that this node needs a new data directory, either because the current one is
   * outdated or because it was removed and the node ID is free to rejoin, or if this node has
   * abandoned it. Otherwise resolves to `undefined`, even if no member responds.
   *
   * @throws EngineError `VERSION_MISMATCH` if a member runs a release that is too old. Once the cluster
   *   has recorded the base level, such a member is only refused, and keeps no other from starting.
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
      const tooOld = this.#setup.applied.level < BASE_LEVEL ? refuseOldRelease(from) : undefined;
      if (tooOld !== undefined) throw new EngineError("VERSION_MISMATCH", tooOld);
      if (this.#instanceOf(from.nodeId) === from.instanceId) this.#setup.data?.heard(from);
      if (!this.#needsNewDirectory(greeting)) return undefined;
      return `node ${from.nodeId} at ${address} says: ${reason}`;
    });
    const reasons = await Promise.all(answers);
    return this.abandoned ?? reasons.find((reason) => reason !== undefined);
  }

  #needsNewDirectory({ standing, mustJoin, knownAs }: Greeting): boolean {
    if (standing === "outdated") return true;
    const { mayReplace, identity } = this.#setup;
    const isFree = standing === "removed" && mustJoin && knownAs === identity.instanceId;
    return isFree && mayReplace === true;
  }

  /**
   * Queries one member repeatedly until this node participates in the cluster or stops. A member with
   * entries is queried until this node has some too, because it might lose them meanwhile.
   */
  async #ask(member: Member): Promise<void> {
    const backoff = new Backoff({ firstMs: backoffFirstMs, maxMs: backoffMaxMs });
    const isAwaited = () => this.#withEntries.has(member.id) && !this.#hasEntries;
    const mustAsk = () => !this.#isOver || (!this.#hasEnded && isAwaited());
    while (mustAsk()) {
      await this.#askOnce(member);
      if (mustAsk()) await sleep(this.#setup.clock, backoff.nextMs(), { ref: false });
    }
  }

  async #askOnce(member: Member): Promise<void> {
    const { greet, secret, identity } = this.#setup;
    const headers = secret?.sign({}, identity) ?? {};
    const heard = await greet(member.address, encodeGreetRequest(this.introduction), headers);
    if (typeof heard === "string") return this.#markMissing(member, heard);
    const greeting = decodeGreeting(heard.body);
    if (greeting !== undefined && secret?.refuse(heard.headers, greeting.from) === undefined) {
      this.#noteEntries(member, greeting);
    }
    if (!this.#isOver) this.#handleResponse(member, greeting, heard.headers);
  }

  #noteEntries({ id }: Member, { from, hasEntries = false }: Greeting): void {
    if (from.nodeId !== id || from.clusterId !== this.#setup.identity.clusterId) return;
    if (hasEntries && !this.#mayParticipate) this.#withEntries.add(id);
    const hasLost = !hasEntries && this.#withEntries.delete(id);
    if (hasLost && this.#mayParticipate && !this.#hasEnded) this.#abstain();
  }

  #handleResponse(
    member: Member,
    greeting: Greeting | undefined,
    headers: Parameters<PeerProof["refuse"]>[0],
  ): void {
    if (greeting === undefined) return this.#markMissing(member, "its response is malformed");
    const { from, standing, reason } = greeting;
    const unproved = this.#setup.secret?.refuse(headers, from);
    if (unproved !== undefined) return this.#markMissing(member, unproved);
    if (from.nodeId !== member.id)
      return this.#markMissing(member, `node ${from.nodeId} responded at this address`);
    if (from.clusterId !== this.#setup.identity.clusterId || standing === "foreign") {
      this.#sawForeignCluster = true;
      return this.#markMissing(member, reason);
    }
    const tooOld = refuseOldRelease(from);
    if (tooOld !== undefined) return this.#markMissing(member, tooOld);
    const says = `node ${member.id} at ${member.address} says: `;
    if (standing === "replaced" || standing === "outdated" || standing === "removed") {
      const code = standing === "removed" ? "NODE_REMOVED" : "NODE_REPLACED";
      // Replacing a member needs a leader.
      const isStuck = standing === "replaced" && greeting.leaderAddress === undefined;
      if (standing !== "replaced" || this.#setup.mayReplace !== true)
        this.#end(code, says + reason + (isStuck ? `. ${RESCUE_ADVICE}` : ""));
      else this.#end("CLUSTER_UNAVAILABLE", `${says}${reason}; ${ASKS_AGAIN}`);
    } else if (greeting.mustJoin) {
      this.#end("CLUSTER_UNAVAILABLE", `${says}this node was re-added; ${JOINS_AGAIN}`);
    } else {
      this.#notePeer(from);
      if (standing === "known") this.#participate(`node ${member.id} knows this node`);
      else if (from.hasData)
        this.#markMissing(member, "it has data but has not recorded this node yet");
    }
  }

  #end(code: EngineErrorCode, message: string): void {
    this.#hasEnded = true;
    this.#node?.expel(new EngineError(code, message));
  }

  #notePeer({ nodeId, clusterId, hasData, term }: Introduction): void {
    if (this.#mayParticipate || clusterId !== this.#setup.identity.clusterId) return;
    if (term > this.#highestTermSeen) this.#highestTermSeen = term;
    if (hasData) return;
    this.#empty.add(nodeId);
    this.#missing.delete(nodeId);
    if (this.#missing.size === 0) this.#participate("all initial members are new");
  }

  /**
   * Starts participating in the cluster. The node does not vote in past terms, because it may have
   * voted in them before it lost its data directory.
   */
  #participate(why: string): void {
    this.#abstain();
    this.#mayParticipate = true;
    this.#setup.logger.info(`this node has finished bootstrapping: ${why}`);
  }

  #abstain(): void {
    const term = this.#highestTermSeen;
    if (term > 0) this.#node?.abstain(term, this.#withEntries.size > 0);
  }

  #markMissing({ id }: Member, why: string): void {
    if (this.#empty.has(id) || this.#setup.foundWithout.includes(id)) return;
    this.#missing.set(id, why);
  }

  get #isOver(): boolean {
    return this.#mayParticipate || this.#hasEnded;
  }

  /** Returns the initial members that must still be recorded before the cluster accepts data. */
  #unrecorded(): readonly Member[] {
    const { applied, foundWithout, identity } = this.#setup;
    return identity.bootstrap.members.filter(({ id }) => {
      return applied.isMember(id) && !foundWithout.includes(id) && !applied.instanceOf(id);
    });
  }

  async #warnWhileWaiting(): Promise<void> {
    let lastLogged = "";
    for (;;) {
      await sleep(this.#setup.clock, warnAfterMs, { ref: false });
      if (this.#isOver) return;
      const line = this.#waiting();
      if (line !== lastLogged) this.#setup.logger.warn(line);
      lastLogged = line;
    }
  }

  #waiting(): string {
    return waitingFor(this.#others, this.#missing, this.#sawForeignCluster);
  }
}
