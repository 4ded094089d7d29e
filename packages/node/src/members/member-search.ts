import {
  type Clock,
  type Member,
  type NodeId,
  type NodeIdentity,
  type Random,
  sleep,
} from "@d-engine/core";
import { type InstanceDirectory, refusePeer } from "./handshake.js";
import type { IncarnationTracker } from "./incarnation-tracker.js";
import {
  decodeGreeting,
  encodeGreetRequest,
  type Greet,
  type Greeting,
  type Heard,
  type Introduction,
} from "./introduction.js";
import { isSameAddress } from "./member-place.js";
import type { PeerProof } from "./peer-proof.js";

/** An address in the settings of this start, and the member that is said to be there, if one is named. */
export interface GivenAddress {
  readonly address: string;
  readonly id?: NodeId | undefined;
}

export interface MemberSearchSetup {
  readonly identity: NodeIdentity;
  readonly addresses: readonly GivenAddress[];
  /** What this node says of itself. */
  readonly introduction: () => Introduction;
  readonly directory: InstanceDirectory;
  readonly starts: IncarnationTracker;
  readonly greet: Greet;
  readonly secret?: PeerProof | undefined;
  /** A member has answered, and is reached there. */
  readonly onFound: (member: NodeId, address: string) => void;
  readonly electionTimeoutMs: number;
  readonly clock: Clock;
  readonly random: Random;
}

/** After a silence of this many election timeouts members are searched for again, as often as it lasts. */
const firstSearchTimeouts = 5;

/**
 * Finds members that have moved, at the addresses in the settings, which a data directory otherwise does not
 * look at after its first start. All members may have moved at once. Whoever answers is judged by its
 * cluster, node id and data directory, as on every connection; its address says nothing.
 */
export class MemberSearch {
  readonly #setup: MemberSearchSetup;
  #isUnderWay = false;
  #isClosed = false;

  constructor(setup: MemberSearchSetup) {
    this.#setup = setup;
  }

  /** Greets all addresses once, unless it is at that. Who misses a leader together does not call together. */
  begin(): void {
    const { addresses } = this.#setup;
    if (this.#isUnderWay || addresses.length === 0) return;
    this.#isUnderWay = true;
    void this.#pause().then(async () => {
      const answers = await Promise.all(addresses.map((given) => this.#greet(given)));
      // This node and the leader may both have moved, so that neither knows where the other is.
      const leaders = new Set(answers.flatMap((answer) => answer?.leaderAddress ?? []));
      for (const { address } of addresses) leaders.delete(address);
      await Promise.all([...leaders].map((address) => this.#greet({ address })));
      this.#isUnderWay = false;
    });
  }

  /**
   * Greets at once where the settings differ from what is known of these members. Who does not answer is greeted
   * again for a while: members that move together start together, and some take longer.
   */
  async greetNew(members: readonly Member[]): Promise<void> {
    const { clock, electionTimeoutMs, addresses } = this.#setup;
    const untilMs = clock.nowMs() + firstSearchTimeouts * electionTimeoutMs;
    const wanted = addresses.filter(({ address, id }) => {
      const meant = members.filter((member) => id === undefined || member.id === id);
      return !meant.some((member) => isSameAddress(member.address, address));
    });
    const find = async (given: GivenAddress): Promise<void> => {
      while (!(await this.#greet(given)) && !this.#isClosed && clock.nowMs() < untilMs)
        await this.#pause();
    };
    await Promise.all(wanted.map(find));
  }

  /** Greets nobody any more. */
  close(): void {
    this.#isClosed = true;
  }

  #pause(): Promise<void> {
    const { clock, random, electionTimeoutMs } = this.#setup;
    return sleep(clock, (random.next() * electionTimeoutMs) / 2, { ref: false });
  }

  /** Resolves to the answer, if a member has given it. */
  async #greet({ address, id }: GivenAddress): Promise<Greeting | undefined> {
    if (this.#isClosed) return undefined;
    const { greet, secret, identity, introduction, onFound } = this.#setup;
    const headers = secret?.sign({}, identity) ?? {};
    const heard = await greet(address, encodeGreetRequest(introduction()), headers);
    const greeting = typeof heard === "string" ? undefined : this.#recognised(heard);
    if (greeting === undefined) return undefined;
    const member = greeting.from;
    // An address without an id may be a name that leads to any of the members.
    onFound(member.nodeId, member.nodeId === id ? address : (member.address ?? address));
    return greeting;
  }

  #recognised({ body, headers }: Heard): Greeting | undefined {
    const { secret, identity, directory, starts } = this.#setup;
    const greeting = decodeGreeting(body);
    const from = greeting?.from;
    if (from === undefined || secret?.refuse(headers, from) !== undefined) return undefined;
    if (refusePeer(identity, from, directory) !== undefined) return undefined;
    return starts.judge(from, false).kind === "current" ? greeting : undefined;
  }
}
