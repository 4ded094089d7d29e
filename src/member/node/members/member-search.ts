import type { NodeId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Random } from "../../../base/ports/random.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import type { Member } from "../../../raft/membership/configuration.ts";
import type { IncarnationTracker } from "./incarnation-tracker.ts";
import type { Greeting } from "./introduction.ts";
import { greetMember, type MemberGreeterSetup } from "./member-greeter.ts";
import { isSameAddress } from "./member-place.ts";

/** An address from the current settings, with the expected member's ID if one is given. */
export interface GivenAddress {
  readonly address: string;
  readonly id?: NodeId | undefined;
}

export interface MemberSearchSetup extends MemberGreeterSetup {
  readonly addresses: readonly GivenAddress[];
  readonly starts: IncarnationTracker;
  /** Called when a member is found at `address`. */
  readonly onFound: (member: NodeId, address: string) => void;
  readonly electionTimeoutMs: number;
  readonly clock: Clock;
  readonly random: Random;
}

/** How many election timeouts the startup search lasts. Leader silence triggers later ones. */
const firstSearchTimeouts = 5;

/**
 * Finds members whose address has changed by trying the addresses in the settings, which are
 * otherwise ignored after the first startup. All members may have moved at once. As on every
 * connection, a responder is identified by its cluster, node ID and data directory, never by its
 * address.
 */
export class MemberSearch {
  readonly #setup: MemberSearchSetup;
  #isSearching = false;
  #isClosed = false;

  constructor(setup: MemberSearchSetup) {
    this.#setup = setup;
  }

  /** Tries each address once, unless already searching. Jitter spreads out the nodes' calls. */
  begin(): void {
    const { addresses } = this.#setup;
    if (this.#isSearching || addresses.length === 0) return;
    this.#isSearching = true;
    void this.#pause().then(async () => {
      const answers = await Promise.all(addresses.map((given) => this.#handshake(given)));
      // If this node and the leader have both moved, neither knows the other's address.
      const leaders = new Set(answers.flatMap((answer) => answer?.leaderAddress ?? []));
      for (const { address } of addresses) leaders.delete(address);
      await Promise.all([...leaders].map((address) => this.#handshake({ address })));
      this.#isSearching = false;
    });
  }

  /**
   * Immediately contacts the configured addresses that differ from the known ones. Retries for a
   * while, because members that move together also restart together, and some take longer to come
   * up.
   */
  async greetNew(members: readonly Member[]): Promise<void> {
    const { clock, electionTimeoutMs, addresses } = this.#setup;
    const untilMs = clock.nowMs() + firstSearchTimeouts * electionTimeoutMs;
    const wanted = addresses.filter(({ address, id }) => {
      const meant = members.filter((member) => id === undefined || member.id === id);
      return !meant.some((member) => isSameAddress(member.address, address));
    });
    const find = async (given: GivenAddress): Promise<void> => {
      while (!(await this.#handshake(given)) && !this.#isClosed && clock.nowMs() < untilMs)
        await this.#pause();
    };
    await Promise.all(wanted.map(find));
  }

  /** Stops searching. */
  close(): void {
    this.#isClosed = true;
  }

  #pause(): Promise<void> {
    const { clock, random, electionTimeoutMs } = this.#setup;
    return sleep(clock, (random.next() * electionTimeoutMs) / 2, { ref: false });
  }

  /** Resolves to the handshake response if it came from a member. */
  async #handshake({ address, id }: GivenAddress): Promise<Greeting | undefined> {
    if (this.#isClosed) return undefined;
    const { starts, onFound } = this.#setup;
    const greeting = await greetMember(this.#setup, address);
    if (greeting === undefined || starts.judge(greeting.from, false).kind !== "current") {
      return undefined;
    }
    const member = greeting.from;
    // An address without an ID may be a shared DNS name that resolves to any member.
    onFound(member.nodeId, member.nodeId === id ? address : (member.address ?? address));
    return greeting;
  }
}
