import { isEngineError } from "../../base/errors.ts";
import type { CallOptions } from "../../client/api/client-types.ts";
import { type TxnParts, type TxnStep, txnParts } from "../../client/api/kv/txn-steps.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { Turn } from "./turn.ts";

/** The keys that a commit depends on and changes. */
export interface Footprint {
  readonly reads: string[];
  readonly writes: string[];
  /** Keys that are put only to wake their watchers, so that one put serves several commits. */
  readonly signals: string[];
}

/** The commit of a transaction's first attempt, which has not been sent. */
export interface UnsentCommit {
  readonly client: CoordinationClient;
  readonly bounds: CallOptions;
  readonly parts: Required<TxnParts>;
  /** `undefined` if the commit involves ranges. */
  readonly footprint: () => Footprint | undefined;
  /** Sends it alone. Resolves to whether it has succeeded. */
  readonly send: () => Promise<boolean>;
}

/** Decides when and how a commit is sent. Resolves to whether it has succeeded. */
export type Carrier = (commit: UnsentCommit) => Promise<boolean>;

const sharedMax = { commits: 128, bytes: 512 * 1024 };

/**
 * Sends commits, and merges neighbors that do not depend on each other into one (rule: shared-commits).
 * Returns the outcome of each.
 */
export function sendCommits(commits: readonly UnsentCommit[]): Promise<boolean>[] {
  if (commits.length === 1) return [commits[0]!.send()];
  const outcomes: Promise<boolean>[] = [];
  const alone: number[] = [];
  let shared = new SharedCommit();
  for (const [at, commit] of commits.entries()) {
    if (shared.isFull) shared = shared.send();
    const outcome = shared.add(commit);
    if (outcome === undefined) alone.push(at);
    else outcomes[at] = outcome;
  }
  shared.send();
  for (const at of alone) outcomes[at] = commits[at]!.send();
  return outcomes;
}

class SharedCommit {
  readonly #commits: UnsentCommit[] = [];
  readonly #written = new Set<string>();
  readonly #signals = new Set<unknown>();
  readonly #steps: TxnStep[] = [];
  readonly #succeeded = Promise.withResolvers<boolean>();
  #bytes = 0;

  get isFull(): boolean {
    return this.#commits.length >= sharedMax.commits || this.#bytes >= sharedMax.bytes;
  }

  /** Returns `undefined` if the commit must be sent alone. */
  add(commit: UnsentCommit): Promise<boolean> | undefined {
    const { client, bounds } = this.#commits[0] ?? commit;
    const footprint = commit.footprint();
    if (footprint === undefined || commit.client !== client) return undefined;
    // The store tests all conditions before the first write.
    const isWritten = (key: string) => this.#written.has(key);
    const { reads, writes, signals } = footprint;
    if (commit.bounds.signal !== bounds.signal || reads.some(isWritten) || writes.some(isWritten))
      return undefined;
    for (const step of commit.parts.then) {
      if (step.kind === "put" && this.#signals.has(step.key)) continue;
      this.#steps.push(step);
      if (step.kind === "put") this.#bytes += step.value.length;
    }
    for (const key of writes) this.#written.add(key);
    for (const key of signals) this.#signals.add(key);
    this.#commits.push(commit);
    return this.#succeeded.promise.then((hasSucceeded) => hasSucceeded || commit.send());
  }

  /** Returns a new, empty one. */
  send(): SharedCommit {
    this.#succeeded.resolve(this.#commits.length > 1 && this.#commit());
    return new SharedCommit();
  }

  /** Resolves to false if it has had no effect. Each commit then finds out for itself. */
  async #commit(): Promise<boolean> {
    const { client, bounds } = this.#commits[0]!;
    const conditions = this.#commits.flatMap(({ parts }) => parts.if);
    const turn = new Turn(client);
    turn.beginAttempt();
    try {
      return (await turn.commit(client, txnParts(conditions, this.#steps), bounds)).succeeded;
    } catch (error) {
      if (isEngineError(error) && error.outcome === "rejected") return false;
      throw error;
    } finally {
      // The leader would otherwise keep the single commits waiting for this one.
      await turn.end();
    }
  }
}
