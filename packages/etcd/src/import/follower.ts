import { type Clock, EngineError, isEngineError } from "@d-engine/core";
import { clusterNumber } from "../wire/header.js";
import { Bell } from "./bell.js";
import type { EtcdClient } from "./etcd-client.js";
import { LeaseMirror } from "./lease-mirror.js";
import { RevisionFeed } from "./revision-feed.js";
import { RevisionWriter } from "./revision-writer.js";
import { checkSameKeys } from "./same-keys.js";
import { type Session, WriteSession } from "./write-session.js";

export interface FollowerSetup {
  readonly source: EtcdClient;
  /** A node that began with a copy of etcd. */
  readonly target: EtcdClient;
  /** Opens a session of a client of the target. */
  readonly openSession: () => Promise<Session>;
  readonly clock: Clock;
  /** Of the copy, if this process has made it. */
  readonly copy?: Copy | undefined;
  /** Told when something has changed in it. */
  readonly onProgress: (progress: Progress) => void;
}

export interface Copy {
  /** Of the cluster that began with it. */
  readonly clusterId: string;
  readonly revision: number;
  /** All that has come since. */
  readonly feed: RevisionFeed;
}

export interface Progress {
  /** The newest revision of the target, which is the same in etcd; `undefined` while it cannot be reached. */
  readonly revision: number | undefined;
  /** Whether etcd had nothing more. */
  readonly isInStep: boolean;
  /** Why it does not go on at the moment. */
  readonly problem: string | undefined;
}

/** How it stands at the end. */
export interface Switched {
  /** The target has everything up to here. */
  readonly revision: number;
  /** Revisions that etcd has made since: somebody still writes to it. */
  readonly missing: number;
}

const takenMax = 1_024;
const waitMs = 200;

/** Has d-engine do what etcd does, with the same revisions, until somebody asks for the end. */
export class Follower {
  readonly #setup: FollowerSetup;
  readonly #bell: Bell;
  readonly #leases: LeaseMirror;
  #progress: Progress = { revision: undefined, isInStep: false, problem: undefined };

  constructor(setup: FollowerSetup) {
    this.#setup = setup;
    this.#bell = new Bell(setup.clock);
    this.#leases = new LeaseMirror(setup.source, setup.target, setup.clock);
  }

  /**
   * Follows until `signal` aborts, and then to the newest revision of etcd at that time. Resolves with
   * `undefined` if one of the two was never reached, and does not answer then either.
   *
   * @throws EngineError `COMPACTED` if etcd does not have all revisions any more that the target lacks,
   *   `INVALID_REQUEST` if the target is no copy, `VERSION_CONFLICT` if somebody else writes to it
   */
  async run(signal: AbortSignal): Promise<Switched | undefined> {
    const { target, copy, openSession } = this.#setup;
    const revision = await this.#untilReached(() => target.revision(), signal);
    if (revision === undefined) return undefined;
    this.#tell({ revision, problem: undefined });
    const stop = new AbortController();
    const renewing = this.#leases.run(stop.signal);
    const session = new WriteSession(openSession);
    let feed = copy?.feed;
    try {
      feed = await this.#untilReached(() => this.#feedBehind(revision), signal);
      if (feed === undefined) return undefined;
      return await this.#follow(new RevisionWriter(target, session, revision), feed, signal);
    } finally {
      feed?.close();
      await session.close();
      stop.abort();
      await renewing;
    }
  }

  /** What is asked, once somebody answers; `undefined` if nobody does even after `signal` has aborted. */
  async #untilReached<Result>(
    ask: () => Promise<Result>,
    signal: AbortSignal,
  ): Promise<Result | undefined> {
    for (;;) {
      // The node may have been started since the attempt before.
      const isLast = signal.aborted;
      const result = await this.#attempt(ask);
      if (result !== undefined || isLast) return result;
    }
  }

  async #feedBehind(revision: number): Promise<RevisionFeed> {
    const { source, target, clock, copy } = this.#setup;
    if (copy !== undefined && (await target.clusterId()) === clusterNumber(copy.clusterId)) {
      // What etcd has compacted since does not matter: all that followed has been received.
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
      this.#tell({ revision: writer.revision, isInStep, problem });
    }
  }

  /** Whoever goes on at the target finds all leases there, and as much time as they ever have. */
  async #settle(revision: number): Promise<number> {
    await this.#leases.compare();
    await this.#leases.renewAll();
    return (await this.#newest(revision)) - revision;
  }

  /** The newest revision of etcd, which is not behind a target that follows it. */
  async #newest(revision: number): Promise<number> {
    const newest = await this.#setup.source.revision();
    if (newest >= revision) return newest;
    const message = `d-engine is at revision ${revision}, and etcd only at ${newest}`;
    const why = "somebody else has written to d-engine, or this is another etcd";
    const way = "import everything anew, into another directory";
    throw new EngineError("VERSION_CONFLICT", `${message}: ${why}; ${way}`);
  }

  /** What came of it; `undefined`, after a pause, if one of the two could not be reached. */
  async #attempt<Result>(ask: () => Promise<Result>): Promise<Result | undefined> {
    try {
      return await ask();
    } catch (error) {
      if (!isEngineError(error, "CLUSTER_UNAVAILABLE")) throw error;
      this.#tell({ problem: error.message, isInStep: false });
      await this.#bell.heard(waitMs);
      return undefined;
    }
  }

  #tell(change: Partial<Progress>): void {
    const before = this.#progress;
    this.#progress = { ...before, ...change };
    const names = Object.keys(change) as (keyof Progress)[];
    if (names.some((name) => before[name] !== change[name])) this.#setup.onProgress(this.#progress);
  }
}

function changedMessage(copied: number, found: number): string {
  return (
    `the node began at revision ${copied} and is at ${found} already: somebody else has written to it, or a ` +
    "lease has ended there. Import everything anew, into another directory"
  );
}
