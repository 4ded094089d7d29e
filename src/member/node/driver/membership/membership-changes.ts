import { EngineError } from "../../../../base/errors.ts";
import type { LogIndex, RequestId, Term } from "../../../../base/ids.ts";
import type { CancelSignal } from "../../../../base/ports/cancel-signal.ts";
import type { InputEvent } from "../../../../raft/effects.ts";
import type { Entry, MembershipChange } from "../../../../raft/entry.ts";
import type { MembershipConfiguration } from "../../../../raft/membership/configuration.ts";
import { expireWaiters, Gauge, Waiter } from "../waiter.ts";

export interface MembershipRequest {
  readonly requestId: RequestId;
  readonly change: MembershipChange;
  /** The expected configuration version, or `undefined` to accept any. */
  readonly version: LogIndex | undefined;
  readonly deadlineMs: number;
  readonly signal: CancelSignal | undefined;
}

interface Proposed {
  readonly waiter: Waiter<MembershipConfiguration>;
  readonly term: Term;
  readonly index: LogIndex;
  /** True from when the entry is applied until the joint configuration that it created ends. */
  joint: boolean;
}

/**
 * Tracks pending membership changes until their entry is applied and any joint configuration has
 * ended. The core allows one change at a time, so changes accumulate only after a loss of
 * leadership, and only until their deadlines.
 */
export class MembershipChanges {
  readonly gauge = new Gauge();
  readonly #asked = new Map<RequestId, Waiter<MembershipConfiguration>>();
  #proposed: Proposed[] = [];

  /** Submits the change to the core and resolves with the resulting configuration. */
  start(
    request: MembershipRequest,
    post: (event: InputEvent) => void,
  ): Promise<MembershipConfiguration> {
    const { requestId, change, version, deadlineMs, signal } = request;
    const waiter = new Waiter<MembershipConfiguration>(this.gauge, 0, deadlineMs, asIs, signal);
    this.#asked.set(requestId, waiter);
    post({ kind: "changeMembership", requestId, change, version });
    return waiter.promise as Promise<MembershipConfiguration>;
  }

  /** Returns false if `requestId` is not a membership change. */
  proposed(requestId: RequestId, term: Term, index: LogIndex): boolean {
    const waiter = this.#asked.get(requestId);
    if (waiter === undefined) return false;
    this.#asked.delete(requestId);
    this.#proposed.push({ waiter, term, index, joint: false });
    return true;
  }

  /** Returns false if `requestId` is not a membership change. */
  refused(requestId: RequestId, error: Error): boolean {
    const waiter = this.#asked.get(requestId);
    this.#asked.delete(requestId);
    waiter?.fail(error);
    return waiter !== undefined;
  }

  /** Called for every applied entry in log order, with the configuration as of that entry. */
  applied(entry: Entry, configuration: MembershipConfiguration): void {
    if (this.#proposed.length === 0) return;
    this.#proposed = this.#proposed.filter((proposed) => {
      const { waiter, index, term } = proposed;
      if (proposed.joint || (entry.index === index && entry.term === term)) {
        proposed.joint = configuration.outgoingVoters !== undefined;
        if (!proposed.joint) waiter.complete(configuration);
        return proposed.joint;
      }
      // Our entry can never commit (Raft §5.3): either a later leader committed an entry at or
      // before its index, or a different entry holds its index, possibly from an older term (figure
      // 8).
      if (entry.term <= term && entry.index < index) return true;
      waiter.fail(overwritten(proposed, entry));
      return false;
    });
  }

  /** Fails changes whose outcome is unknown because a snapshot replaced the log up to `index`. */
  skipped(index: LogIndex): void {
    const error = new EngineError(
      "OUTCOME_UNKNOWN",
      `a snapshot up to entry ${index} replaced the log that contained this membership change`,
    );
    this.#proposed = this.#proposed.filter(({ waiter, index: at, joint }) => {
      if (at > index && !joint) return true;
      waiter.fail(error);
      return false;
    });
  }

  /** Removes expired and aborted changes. All have been proposed, as the core is synchronous. */
  expire(nowMs: number): void {
    if (this.#proposed.length === 0) return;
    expireWaiters(
      this.#proposed.map(({ waiter }) => waiter),
      nowMs,
      expired,
    );
    this.#proposed = this.#proposed.filter(({ waiter }) => waiter.open);
  }

  /** Fails all changes: with `asked` if the core has not replied yet, otherwise with `proposed`. */
  failAll(asked: Error, proposed: Error): void {
    for (const waiter of this.#asked.values()) waiter.fail(asked);
    for (const { waiter } of this.#proposed) waiter.fail(proposed);
    this.#asked.clear();
    this.#proposed = [];
  }

  /** Returns the promises of all pending changes. */
  promises(): Promise<unknown>[] {
    return [...this.#asked.values(), ...this.#proposed.map(({ waiter }) => waiter)].map(
      ({ promise }) => promise,
    );
  }
}

function asIs(configuration: MembershipConfiguration): MembershipConfiguration {
  return configuration;
}

function overwritten({ term, index }: Proposed, entry: Entry): EngineError {
  return new EngineError(
    "PROPOSE_FAILED",
    `membership change proposed at entry ${index} in term ${term} had no effect, because ` +
      `entry ${entry.index} was committed in term ${entry.term}; retry the change`,
  );
}

function expired(): EngineError {
  return new EngineError(
    "OUTCOME_UNKNOWN",
    "timed out after the membership change was proposed; it may still take effect, so " +
      "check the member list before retrying",
  );
}
