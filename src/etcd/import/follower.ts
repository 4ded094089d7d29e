import { EngineError, isEngineError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports/clock.ts";
import { clusterNumber } from "../wire/header.ts";
import type { EtcdClient } from "./etcd-client.ts";
import { LeaseMirror } from "./lease-mirror.ts";
import { Notifier } from "./notifier.ts";
import { RevisionFeed } from "./revision-feed.ts";
import { RevisionWriter } from "./revision-writer.ts";
import { checkSameKeys } from "./same-keys.ts";
import { type Session, WriteSession } from "./write-session.ts";

export interface FollowerSetup {
  readonly source: EtcdClient;
  /** A node that was initialized from a copy of etcd. */
  readonly target: EtcdClient;
  /** Opens a client session on the target. */
  readonly openSession: () => Promise<Session>;
  readonly clock: Clock;
  /** The initial copy, if this process made it. */
  readonly copy?: Copy | undefined;
  /** Called whenever the progress changes. */
  readonly onProgress: (progress: Progress) => void;
}

export interface Copy {
  /** ID of the cluster that was initialized from the copy. */
  readonly clusterId: string;
  readonly revision: number;
  /** A feed of all etcd revisions since the copy was made. */
  readonly feed: RevisionFeed;
}

export interface Progress {
  /**
   * The target's latest revision, numbered as in etcd; `undefined` while the target is unreachable.
   */
  readonly revision: number | undefined;
  /** Whether the target has caught up with etcd. */
  readonly isInStep: boolean;
  /** Why the import is currently stalled. */
  readonly problem: string | undefined;
}

/** The final state of an import. */
export interface Switched {
  /** The target has every revision up to this one. */
  readonly revision: number;
  /** Number of later revisions in etcd. Nonzero means that a client is still writing to etcd. */
  readonly missing: number;
}

const takenMax = 1_024;
const waitMs = 200;

/** Replays etcd's writes on d-engine with the same revision numbers until it is stopped. */
export class Follower {
  readonly #setup: FollowerSetup;
  readonly #bell: Notifier;
  readonly #leases: LeaseMirror;
  #progress: Progress = { revision: undefined, isInStep: false, problem: undefined };

  constructor(setup: FollowerSetup) {
    this.#setup = setup;
    this.#bell = new Notifier(setup.clock);
    this.#leases = new LeaseMirror(setup.source, setup.target, setup.clock);
  }

  /**
   * Follows etcd until `signal` aborts, then catches up to etcd's revision at that moment. Resolves
   * with `undefined` if etcd or the target node was never reached and is still down.
   *
   * @throws EngineError `COMPACTED` if etcd has compacted revisions that the target needs,
   *   `INVALID_REQUEST` if the target is not a copy of etcd, `VERSION_CONFLICT` if another client
   *   writes to the target
   */
  async run(signal: AbortSignal): Promise<Switched | undefined> {
    const { target, copy, openSession } = this.#setup;
    const revision = await this.#untilReached(() => target.revision(), signal);
    if (revision === undefined) return undefined;
    this.#reportProgress({ revision, problem: undefined });
    const stop = new AbortController();
    const renewing = this.#leases.run(stop.signal);
    const session = new WriteSession(openSession);
    let feed = copy?.feed;
    try {
      feed = await this.#untilReached(() => this.#feedAfter(revision), signal);
      if (feed === undefined) return undefined;
      return await this.#follow(new RevisionWriter(target, session, revision), feed, signal);
    } finally {
      feed?.close();
      await session.close();
      stop.abort();
      await renewing;
    }
  }

  /** Retries `ask` until it succeeds. Returns `undefined` if it fails after `signal` aborts. */
  async #untilReached<Result>(
    ask: () => Promise<Result>,
    signal: AbortSignal,
  ): Promise<Result | undefined> {
    for (;;) {
      // Try once more after the abort: the node may have started since the last attempt.
      const isLast = signal.aborted;
      const result = await this.#attempt(ask);
      if (result !== undefined || isLast) return result;
    }
  }

  async #feedAfter(revision: number): Promise<RevisionFeed> {
    const { source, target, clock, copy } = this.#setup;
    if (copy !== undefined && (await target.clusterId()) === clusterNumber(copy.clusterId)) {
      // The feed has buffered every revision since the copy, so etcd's compactions are harmless.
      if (revision === copy.revision) return copy.feed;
      throw new EngineError("VERSION_CONFLICT", changedMessage(copy.revision, revision));
    }
    copy?.feed.close();
    await this.#newest(revision);
    await checkSameKeys(source, target, revision);
    return new RevisionFeed(source, clock, revision + 1);
  }

  async #follow(
    writer: RevisionWriter,
    feed: RevisionFeed,
    signal: AbortSignal,
  ): Promise<Switched> {
    let goal: number | undefined;
    for (;;) {
      if (signal.aborted) goal ??= await this.#attempt(() => this.#newest(writer.revision));
      if (goal !== undefined && writer.revision >= goal) {
        const missing = await this.#attempt(() => this.#settle(writer.revision));
        if (missing !== undefined) return { revision: writer.revision, missing };
      }
      const revisions = (await feed.take(takenMax, waitMs)).filter(
        ({ number }) => number > writer.revision,
      );
      let written = 0;
      const isDone = await this.#attempt(async () => {
        await this.#leases.prepare(revisions);
        while (written < revisions.length) written += await writer.write(revisions.slice(written));
        await this.#leases.tidy();
        return true;
      });
      feed.giveBack(revisions.slice(written));
      if (isDone === undefined) continue;
      const { problem } = feed;
      const isInStep = revisions.length === 0 && problem === undefined;
      this.#reportProgress({ revision: writer.revision, isInStep, problem });
    }
  }

  /** Syncs and renews all leases, so that clients switching to the target get a full TTL. */
  async #settle(revision: number): Promise<number> {
    await this.#leases.compare();
    await this.#leases.renewAll();
    return (await this.#newest(revision)) - revision;
  }

  /** Returns etcd's latest revision and checks that the target is not ahead of it. */
  async #newest(revision: number): Promise<number> {
    const newest = await this.#setup.source.revision();
    if (newest >= revision) return newest;
    const message = `d-engine is at revision ${revision}, but etcd is only at ${newest}`;
    const why = "another client has written to d-engine, or this is a different etcd cluster";
    const way = "restart the import in a new directory";
    throw new EngineError("VERSION_CONFLICT", `${message}: ${why}; ${way}`);
  }

  /** Makes one attempt. If etcd or the target is unreachable, waits and returns `undefined`. */
  async #attempt<Result>(ask: () => Promise<Result>): Promise<Result | undefined> {
    try {
      return await ask();
    } catch (error) {
      if (!isEngineError(error, "CLUSTER_UNAVAILABLE")) throw error;
      this.#reportProgress({ problem: error.message, isInStep: false });
      await this.#bell.wait(waitMs);
      return undefined;
    }
  }

  #reportProgress(change: Partial<Progress>): void {
    const before = this.#progress;
    this.#progress = { ...before, ...change };
    const names = Object.keys(change) as (keyof Progress)[];
    if (names.some((name) => before[name] !== change[name])) this.#setup.onProgress(this.#progress);
  }
}

function changedMessage(copied: number, found: number): string {
  return (
    `the node started at revision ${copied} but is already at ${found}: another client has ` +
    "written to it, or a lease has expired on it. Restart the import in a new directory"
  );
}
