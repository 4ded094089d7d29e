import type { RaftStatus } from "../../raft/status.ts";
import type { NodeMirror } from "./node-mirror.ts";
import type { AppliedEntry, Checker } from "./witness.ts";

/** The rule that holds even after a rollback has lost acknowledged writes. */
export const DIVERGENCE_RULE = "D1";

/**
 * No silent divergence: a member never commits entries of a leader that has applied other commands
 * than it has.
 */
export class NoSilentDivergence implements Checker {
  readonly rule = DIVERGENCE_RULE;
  /** The hash of each entry that a directory has applied since its state was last replaced. */
  readonly #applied = new WeakMap<NodeMirror, Map<number, number>>();
  /** The term in which each follower was last compared with its leader. */
  readonly #compared = new WeakMap<NodeMirror, number>();
  readonly #leaderOf: (status: RaftStatus) => NodeMirror | undefined;

  /** `leaderOf` returns the directory of the running leader that a follower names. */
  constructor(leaderOf: (status: RaftStatus) => NodeMirror | undefined) {
    this.#leaderOf = leaderOf;
  }

  applied(mirror: NodeMirror, { index, hash }: AppliedEntry): undefined {
    const hashes = this.#applied.get(mirror) ?? new Map<number, number>();
    this.#applied.set(mirror, hashes.set(index, hash));
  }

  restored(mirror: NodeMirror): undefined {
    this.#applied.delete(mirror);
  }

  stepped(mirror: NodeMirror, status: RaftStatus, before?: RaftStatus): string | undefined {
    if (status.role === "leader" || status.commitIndex <= (before ?? status).commitIndex) return;
    if (this.#compared.get(mirror) === status.term) return;
    this.#compared.set(mirror, status.term);
    const leader = this.#leaderOf(status);
    const index = leader && this.firstDifference(mirror, leader);
    if (index === undefined) return;
    return `follows node ${status.leaderId}, which has applied another command at ${index}`;
  }

  /** Returns the first index at which two directories have applied different commands. */
  firstDifference(a: NodeMirror, b: NodeMirror): number | undefined {
    const other = this.#applied.get(b);
    for (const [index, hash] of this.#applied.get(a) ?? []) {
      if ((other?.get(index) ?? hash) !== hash) return index;
    }
    return undefined;
  }
}
