import { isEngineError } from "../../base/errors.ts";
import type { Backoff } from "../../base/timing/backoff.ts";
import { sleep } from "../../base/timing/sleep.ts";
import { inCleanContext } from "../../client/api/clean-context.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import type { Watch, WatchEvent } from "../../client/api/watch-types.ts";
import { isAccessError, isPassing } from "../../coordination/internal/passing-errors.ts";
import { retryBackoff } from "../../coordination/internal/retry-backoff.ts";
import type { Entries } from "../entries.ts";
import { warn } from "../warn.ts";

export interface FollowSetup {
  readonly client: EngineClient;
  readonly entries: Entries;
  readonly listener: (event: "update" | "remove", key: string) => unknown;
  readonly signal: AbortSignal;
}

/**
 * Reports the changes of a store until `signal` aborts or the client closes. Resolves once the watch is
 * established, so that no later change is missed.
 */
export async function followEntries(setup: FollowSetup): Promise<void> {
  const { client, entries, signal } = setup;
  const watch = client.watch({ prefix: entries.prefix }, { signal });
  new EntryFollower(setup, await watch.ready()).run(watch).catch((error: unknown) => {
    if (signal.aborted || isEngineError(error, "CLOSED")) return;
    // unstorage has no way to report a failed watch, so emit a warning.
    warn("an unstorage watch failed and will report no more changes", error);
  });
}

/** Replaces a watch that has failed, since a listener of unstorage cannot do that itself. */
class EntryFollower {
  readonly #setup: FollowSetup;
  readonly #backoff: Backoff;
  /** All changes up to this revision have been reported. */
  #revision: number;
  /** Whether the history lacks some of the changes after `#revision`. */
  #hasGap = false;

  constructor(setup: FollowSetup, revision: number) {
    this.#setup = setup;
    this.#backoff = retryBackoff(AbstractKvClient.clockOf(setup.client));
    this.#revision = revision;
  }

  async run(first: Watch): Promise<void> {
    const { client, entries, signal } = this.#setup;
    for (let watch = first; ;) {
      try {
        if (this.#hasGap) await this.#bridgeGap(await watch.ready());
        return await this.#deliver(watch);
      } catch (error) {
        await watch.return?.();
        if (signal.aborted) return;
        if (isEngineError(error, "COMPACTED")) this.#hasGap = true;
        else if (!isPassing(error) && !isAccessError(error)) throw error;
      }
      await sleep(AbstractKvClient.clockOf(client), this.#backoff.nextMs(), { signal });
      const from = this.#hasGap ? {} : { fromRevision: this.#revision + 1 };
      watch = client.watch({ prefix: entries.prefix }, { ...from, signal });
    }
  }

  async #deliver(watch: Watch): Promise<void> {
    let isWithinBatch = false;
    try {
      for await (const { events, revision } of watch) {
        isWithinBatch = true;
        for (const event of events) await this.#deliverEvent(event);
        this.#revision = revision;
        this.#backoff.reset();
        isWithinBatch = false;
      }
    } finally {
      // Skip the revisions that had no events, so that the next watch does not need their history.
      if (!isWithinBatch) this.#revision = Math.max(this.#revision, watch.revision);
    }
  }

  async #deliverEvent(event: WatchEvent): Promise<void> {
    const { entries } = this.#setup;
    this.#revision = event.revision - 1;
    if (event.kind === "put") {
      this.#report("update", await entries.nameAt(event.record.key, event.revision));
    } else this.#report("remove", await entries.nameAt(event.key, event.revision - 1));
  }

  /** Reports the items that were written in the gap. Finding the removed ones would need a copy of all keys. */
  async #bridgeGap(upTo: number): Promise<void> {
    const { entries, signal } = this.#setup;
    for await (const name of entries.namesWritten({ after: this.#revision, upTo })) {
      signal.throwIfAborted();
      this.#report("update", name);
    }
    this.#revision = upTo;
    this.#hasGap = false;
    warn(
      `an unstorage watch of ${entries.prefix} fell behind the history and continues, but cannot ` +
        "report the items that were removed meanwhile",
    );
  }

  #report(event: "update" | "remove", name: string | undefined): void {
    const { listener, signal } = this.#setup;
    if (name === undefined || signal.aborted) return;
    try {
      inCleanContext(() => listener(event, name));
    } catch (error) {
      // One failing listener call must not drop the remaining events.
      warn("an unstorage watch listener threw", error);
    }
  }
}
