import { EngineError } from "../../../base/errors.ts";
import {
  compareLogIds,
  LOG_ORIGIN,
  type LogId,
  type LogIndex,
  type NodeId,
  type Term,
} from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { Backoff } from "../../../base/timing/backoff.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import { allVoters, voterSetsOf } from "../../../raft/quorum/voter-sets.ts";
import type { IncarnationTracker } from "./incarnation-tracker.ts";
import type { Greeting, Introduction, VoterList } from "./introduction.ts";
import { TRUST_ADVICE } from "./rejoin-required.ts";
import { RESCUE_ADVICE } from "./rescue-advice.ts";

export interface CopyRecoverySetup {
  readonly self: NodeId;
  readonly starts: IncarnationTracker;
  /** Addresses from the settings, since copies often start on other machines. */
  readonly addresses: readonly string[];
  /** Resolves to the response of the member at an address. */
  readonly ask: (address: string) => Promise<Greeting | undefined>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The node whose directory is a copy. */
export interface RecoveringNode {
  voters(): VoterList;
  /** Returns the last entry, the last durable index, and whether a write is in flight. */
  log(): { readonly last: LogId; readonly durableIndex: LogIndex; readonly isWriting: boolean };
  abstain(term: Term, logFloor: LogId): void;
  /** Stops the node, which gets a new directory if a member still objects at its next start. */
  stop(reason: string): void;
  /** Stops the node, which gets a new directory at its next start. */
  abandon(reason: string): void;
}

const backoffFirstMs = 50;
const backoffMaxMs = 1_000;
/** How long a voter may be silent before the node warns, or gives up if there is a leader. */
const patienceMs = 5_000;

/**
 * Makes a node safe whose data directory is a copy, and may therefore lack votes and entries that
 * the node has promised to keep (rule: copied-directories). The node stays out of the cluster until
 * every other voter has reported its term and log. Every promise was made to one of them, so the
 * node keeps them all if it behaves as if it had the highest term and the most advanced log.
 */
export class CopyRecovery {
  /** The error for calls, until the node may participate. */
  refusal: EngineError | undefined;
  readonly #setup: CopyRecoverySetup;
  /** The voters to hear from, with their addresses. */
  readonly #voters = new Map<NodeId, string>();
  readonly #heard = new Set<NodeId>();
  #term = 0 as Term;
  #floor = LOG_ORIGIN;
  /** Whether the log is durable again up to where the other members' logs were. */
  #hasCaughtUp: (() => boolean) | undefined;
  #hasEnded = false;

  constructor(setup: CopyRecoverySetup) {
    this.#setup = setup;
    if (setup.starts.isCopy) this.refusal = waiting("the other voters");
  }

  async run(node: RecoveringNode): Promise<void> {
    if (this.refusal === undefined) return;
    const { clock, logger } = this.#setup;
    const own = node.voters();
    for (const [id, address] of own.voters) this.#voters.set(id, address);
    const backoff = new Backoff({ firstMs: backoffFirstMs, maxMs: backoffMaxMs });
    const patientUntilMs = clock.nowMs() + patienceMs;
    let logged = "";
    while (this.#silent().length > 0) {
      const responses = await this.#askAll();
      if (this.#hasEnded) return;
      const objection = responses.find(({ standing }) => standing === "outdated");
      if (objection !== undefined) {
        const { nodeId } = objection.from;
        const reason = `node ${nodeId} says: ${objection.reason}`;
        // The next startup asks only the members that this directory knows.
        return own.voters.has(nodeId) ? node.stop(reason) : node.abandon(reason);
      }
      // The voters that this node knows may have been replaced, and still respond. If the newer
      // member is a copy too, all were restored together, and its voters are asked instead.
      const isNewer = ({ voterList }: Greeting) => (voterList?.index ?? 0) > own.index;
      if (responses.some((response) => isNewer(response) && response.from.isCopy !== true)) {
        return node.abandon("this data directory is a copy from before a change of the members");
      }
      for (const response of responses) this.#note(response, own.index);
      const silent = this.#silent().join(", ");
      if (silent === "") break;
      this.refusal = waiting(silent);
      if (clock.nowMs() >= patientUntilMs) {
        // A leader can remove this node without the silent voters, which voids its promises.
        if (responses.some(({ leaderAddress }) => leaderAddress !== undefined)) {
          return node.abandon(`this data directory is a copy, and ${silent} cannot confirm it`);
        }
        if (logged !== silent) logger.warn(this.refusal.message);
        logged = silent;
      }
      await sleep(clock, backoff.nextMs(), { ref: false });
    }
    this.#participate(node);
  }

  /** Notes the address of a member that has called this node. */
  calledBy({ nodeId, address }: Pick<Introduction, "nodeId" | "address">): void {
    if (address !== undefined && this.#voters.has(nodeId)) this.#voters.set(nodeId, address);
  }

  /** Clears the directory's mark once a restart would forget no promise. */
  tick(): void {
    if (this.#hasCaughtUp?.() !== true) return;
    this.#hasCaughtUp = undefined;
    this.#setup.starts.confirmCopy();
  }

  end(): void {
    this.#hasEnded = true;
  }

  #silent(): readonly string[] {
    const { self } = this.#setup;
    return [...this.#voters]
      .filter(([id]) => id !== self && !this.#heard.has(id))
      .map(([id, address]) => `node ${id} (${address})`);
  }

  async #askAll(): Promise<readonly Greeting[]> {
    const { self, addresses, ask } = this.#setup;
    const known = [...this.#voters].flatMap(([id, address]) => (id === self ? [] : [address]));
    const responses = await Promise.all([...new Set([...known, ...addresses])].map(ask));
    return responses.filter((response) => response !== undefined);
  }

  #note({ from, reason, lastLog, voterList }: Greeting, ownVersion: LogIndex): void {
    const { starts } = this.#setup;
    // A member that objects, for example because the original is running, has not accepted the copy.
    if (reason !== "" || starts.judge(from, false).kind !== "current") return;
    starts.met(from);
    this.#heard.add(from.nodeId);
    if (from.term > this.#term) this.#term = from.term;
    if (lastLog !== undefined && compareLogIds(lastLog, this.#floor) > 0) this.#floor = lastLog;
    if (voterList === undefined || voterList.index <= ownVersion) return;
    for (const [id, address] of voterList.voters) this.#voters.set(id, address);
  }

  #participate(node: RecoveringNode): void {
    node.abstain(this.#term, this.#floor);
    this.refusal = undefined;
    const before = node.log().last.index;
    let reached: LogIndex | undefined;
    this.#hasCaughtUp = () => {
      const { last, durableIndex, isWriting } = node.log();
      if (compareLogIds(last, this.#floor) >= 0) reached ??= last.index;
      // The term was written before any later entry.
      const hasTerm = !isWriting || durableIndex > before;
      return reached !== undefined && durableIndex >= Math.min(reached, last.index) && hasTerm;
    };
    if (this.#heard.size > 0) {
      this.#setup.logger.info(
        "this data directory is a copy, which all other voters have accepted",
      );
    }
  }
}

/** Lists the voters of a configuration, including the outgoing ones. */
export function voterListOf(configuration: MembershipConfiguration): VoterList {
  const { logId, members, leaving = [] } = configuration;
  const ids = allVoters(voterSetsOf(configuration));
  const voters = [...members, ...leaving].filter(({ id }) => ids.includes(id));
  return { index: logId.index, voters: new Map(voters.map(({ id, address }) => [id, address])) };
}

function waiting(silent: string): EngineError {
  return new EngineError(
    "CLUSTER_UNAVAILABLE",
    "this data directory is a copy, so it may lack writes that this node has acknowledged; waiting " +
      `for ${silent} to confirm it. Start the missing members. ${TRUST_ADVICE}. ${RESCUE_ADVICE}`,
  );
}
