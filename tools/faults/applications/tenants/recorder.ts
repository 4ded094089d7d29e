import { type Change, changeOf } from "../workloads/history.ts";
import { QUEUE_PREFIX, type Site } from "./site.ts";

export const FILLER = "filler/";

/** The changes of one revision, and the date at which a process first heard of them. */
export interface Commit {
  readonly revision: number;
  readonly at: number;
  readonly changes: Change[];
}

/**
 * Collects the store's history as it happens, because a small store keeps little of it. Every process
 * watches, so without faults a commit is heard of within milliseconds.
 */
export class Recorder {
  readonly commits: Commit[] = [];
  /** All changes up to this revision are recorded. */
  revision = 0;

  /** Watches until the process stops. */
  async watch(site: Site): Promise<void> {
    while (site.isRunning) {
      const fromRevision = this.revision + 1;
      try {
        for await (const batch of site.client.watch({ prefix: "" }, { fromRevision }))
          this.#record(batch.events.map(changeOf), batch.revision, site);
        return;
      } catch (error) {
        if (!site.isRunning) return;
        // This process has fallen behind, but another has not.
        const isCovered = this.revision >= fromRevision;
        if (!isCovered || !site.library.isEngineError(error, "COMPACTED")) throw error;
      }
    }
  }

  /** Resolves once `revision` is recorded. */
  async reach(site: Site, revision: number): Promise<void> {
    while (this.revision < revision) await site.sleep(2);
  }

  #record(changes: readonly Change[], lastRevision: number, site: Site): void {
    const at = site.now();
    for (const change of changes) {
      const { revision, key, value } = change;
      if (revision <= this.revision || key.startsWith(FILLER)) continue;
      if (this.commits.at(-1)?.revision !== revision)
        this.commits.push({ revision, at, changes: [] });
      this.commits.at(-1)!.changes.push(change);
      site.note(
        `hears of ${revision}: ${key.replace(QUEUE_PREFIX, "")} ${value?.slice(0, 500) ?? "is deleted"}`,
      );
    }
    this.revision = Math.max(this.revision, lastRevision);
  }
}
