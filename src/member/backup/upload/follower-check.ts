import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { readCatalog } from "../catalog/stored-line.ts";
import type { ResolvedBackupSettings } from "../targets/backup-settings.ts";
import type { BackupTarget } from "../targets/backup-target.ts";
import type { BackedUpNode } from "./backed-up-node.ts";

export interface FollowerCheckSetup {
  readonly node: Pick<BackedUpNode, "clusterId" | "hasWrites">;
  readonly settings: ResolvedBackupSettings;
  readonly openTarget: (signal: AbortSignal) => BackupTarget;
  readonly clock: Pick<Clock, "nowMs">;
  readonly logger: Logger;
}

/** Allows for a slow upload, and limits how often the target is listed. */
const marginMs = 10_000;

/**
 * Checks on a follower that the leader's backups arrive in the follower's own target. The same path on
 * three machines is often three disks, each of which then has only the writes of its own terms.
 */
export class FollowerCheck {
  /** Set while the target lacks writes that it should have by now. */
  problem: string | undefined;
  readonly #setup: FollowerCheckSetup;
  readonly #ended = new AbortController();
  #foundRevision = 0;
  /** A revision that the target must have at `dueMs`. */
  #awaited: { readonly revision: number; readonly dueMs: number } | undefined;
  #isListing = false;

  constructor(setup: FollowerCheckSetup) {
    this.#setup = setup;
  }

  /** `revision` is the latest that this node has applied. */
  tick(revision: number): void {
    if (this.#isListing || revision <= this.#foundRevision) return;
    const { clock, settings } = this.#setup;
    const uploadMs = settings.backupLagMs || settings.backupIntervalMs;
    this.#awaited ??= { revision, dueMs: clock.nowMs() + uploadMs + marginMs };
    if (clock.nowMs() >= this.#awaited.dueMs) void this.#check(this.#awaited.revision);
  }

  end(): void {
    this.#ended.abort();
  }

  async #check(revision: number): Promise<void> {
    const { clock, logger, settings } = this.#setup;
    this.#isListing = true;
    const lack = await this.#findLack(revision).catch(
      (error: Error) => `cannot be listed (${error.message})`,
    );
    this.#isListing = false;
    if (this.#ended.signal.aborted) return;
    if (lack === undefined) this.#foundRevision = revision;
    this.#awaited = lack === undefined ? undefined : { revision, dueMs: clock.nowMs() + marginMs };
    const problem =
      lack &&
      `on this member, the backup target ${settings.backupTo} ${lack}. Only the leader takes ` +
        "backups, so give all members a bucket, or a directory that they all mount";
    if (problem !== undefined && this.problem === undefined) logger.warn(problem);
    this.problem = problem;
  }

  async #findLack(revision: number): Promise<string | undefined> {
    const { node, openTarget } = this.#setup;
    const lines = [...(await readCatalog(openTarget(this.#ended.signal))).values()];
    const own = lines.filter(({ clusterId }) => clusterId === node.clusterId);
    const stored = Math.max(0, ...own.map(({ head }) => head?.revision ?? 0));
    if (stored >= revision || !node.hasWrites(stored, revision)) return undefined;
    return stored === 0
      ? "has no backup of this store"
      : `lacks the writes after revision ${stored}`;
  }
}
