import type { LogId } from "../../base/ids.ts";
import type { HardState } from "../../raft/effects.ts";
import type { Envelope } from "../../raft/message.ts";
import type { LogWrite } from "../../raft/ports/log-store.ts";
import type { RaftStatus } from "../../raft/status.ts";
import type { StoredCommand } from "./equal-stores.ts";
import type { NodeMirror } from "./node-mirror.ts";

/** A violated invariant. The first one ends the run. */
export interface Violation {
  /** The invariant's code, such as `I1` or `L6`, or a short name for another check. */
  readonly rule: string;
  readonly message: string;
}

/** One applied entry, as the state machine saw it. */
export interface AppliedEntry {
  readonly index: number;
  /** A hash of the command, or 0 for an entry without one. */
  readonly hash: number;
  /** The client's id for this attempt, if the command carries one. */
  readonly attempt: string | undefined;
  /** The entry's result, if the state machine is the key-value store. */
  readonly stored?: StoredCommand;
}

/** Checks one invariant. Each hook observes a node and describes a violation, if there is one. */
export interface Checker {
  readonly rule: string;
  /** Called before a batch is written. `mirror` does not include the batch yet. */
  writing?(mirror: NodeMirror, write: LogWrite): string | undefined;
  /** Called when a node sends a message. */
  sending?(mirror: NodeMirror, envelope: Envelope): string | undefined;
  applied?(mirror: NodeMirror, entry: AppliedEntry): string | undefined;
  /** Called when a snapshot up to `index` has replaced the node's state. */
  restored?(mirror: NodeMirror, index: number): string | undefined;
  /** Called when a created or received snapshot has become durable. */
  snapshot?(mirror: NodeMirror, lastIncluded: LogId): string | undefined;
  /** Called after each event on the node. */
  stepped?(
    mirror: NodeMirror,
    status: RaftStatus,
    before: RaftStatus | undefined,
    tookMs: number,
  ): Verdict;
  /** Called when a node has opened its log. `mirror` shows the minimum that it must hold. */
  recovered?(mirror: NodeMirror, hardState: HardState | undefined): string | undefined;
}

type Occasion = Exclude<keyof Checker, "rule">;
type Verdict = string | undefined;

/** Forwards events to the checkers, and keeps the first violation. */
export class Witness {
  violation: Violation | undefined;
  /** Whether any node has ever committed an entry. */
  hasSeenCommit = false;
  /** The checkers, grouped by the hooks that they implement. */
  #checkers: Readonly<Record<Occasion, readonly Checker[]>>;
  readonly #all: readonly Checker[];
  /** The first violation of each rule, in order. One event may break several. */
  readonly #reported = new Map<string, Violation>();
  #isExcused: (rule: string) => boolean = () => false;

  constructor(checkers: readonly Checker[]) {
    this.#all = checkers;
    this.#checkers = byOccasion(checkers);
  }

  /** Whether a violation of the rule was reported, even if it was not the first. */
  isBroken(rule: string): boolean {
    return this.#reported.has(rule);
  }

  /** Forgives past violations of these rules, and stops checking them. */
  excuse(isExcused: (rule: string) => boolean): void {
    this.#isExcused = isExcused;
    this.violation = [...this.#reported.values()].find(({ rule }) => !isExcused(rule));
    this.#checkers = byOccasion(this.#all.filter(({ rule }) => !isExcused(rule)));
  }

  /** Excuses all rules but this one. */
  keepOnly(rule: string): void {
    this.excuse((other) => other !== rule);
  }

  writing(mirror: NodeMirror, write: LogWrite): void {
    for (const checker of this.#checkers.writing) {
      this.#note(checker, mirror, checker.writing?.(mirror, write));
    }
  }

  sending(mirror: NodeMirror, envelope: Envelope): void {
    for (const checker of this.#checkers.sending) {
      this.#note(checker, mirror, checker.sending?.(mirror, envelope));
    }
  }

  applied(mirror: NodeMirror, entry: AppliedEntry): void {
    for (const checker of this.#checkers.applied) {
      this.#note(checker, mirror, checker.applied?.(mirror, entry));
    }
  }

  restored(mirror: NodeMirror, index: number): void {
    for (const checker of this.#checkers.restored) {
      this.#note(checker, mirror, checker.restored?.(mirror, index));
    }
  }

  snapshot(mirror: NodeMirror, lastIncluded: LogId): void {
    for (const checker of this.#checkers.snapshot) {
      this.#note(checker, mirror, checker.snapshot?.(mirror, lastIncluded));
    }
  }

  stepped(
    mirror: NodeMirror,
    status: RaftStatus,
    before: RaftStatus | undefined,
    tookMs = 0,
  ): void {
    this.hasSeenCommit ||= status.commitIndex > 0;
    for (const checker of this.#checkers.stepped) {
      this.#note(checker, mirror, checker.stepped?.(mirror, status, before, tookMs));
    }
  }

  recovered(mirror: NodeMirror, hardState: HardState | undefined): void {
    for (const checker of this.#checkers.recovered) {
      this.#note(checker, mirror, checker.recovered?.(mirror, hardState));
    }
  }

  /** Reports a violation found outside the checkers, such as an unexpected node exit. */
  report(rule: string, message: string): void {
    if (this.#isExcused(rule) || this.#reported.has(rule)) return;
    this.#reported.set(rule, { rule, message });
    this.violation ??= { rule, message };
  }

  #note(checker: Checker, mirror: NodeMirror, verdict: Verdict): void {
    if (verdict !== undefined) this.report(checker.rule, `node ${mirror.nodeId}: ${verdict}`);
  }
}

function byOccasion(checkers: readonly Checker[]): Record<Occasion, readonly Checker[]> {
  const hearing = (occasion: Occasion) => checkers.filter((checker) => occasion in checker);
  return {
    writing: hearing("writing"),
    sending: hearing("sending"),
    applied: hearing("applied"),
    restored: hearing("restored"),
    snapshot: hearing("snapshot"),
    stepped: hearing("stepped"),
    recovered: hearing("recovered"),
  };
}
