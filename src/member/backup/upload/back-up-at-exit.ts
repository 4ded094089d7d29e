import type { BackupScheduler } from "./backup-scheduler.ts";

interface Watched {
  readonly waitMs: number;
  /** The change that the last attempt was for. One attempt each, so that the process does exit. */
  triedIndex?: number | undefined;
}

const watched = new Map<BackupScheduler, Watched>();

/**
 * Uploads the last writes of a program that runs out of work without closing its engine. Returns a
 * function that ends this.
 */
export function backUpAtExit(backups: BackupScheduler, waitMs: number): () => void {
  if (watched.size === 0) process.on("beforeExit", backUpAll);
  watched.set(backups, { waitMs });
  return () => {
    watched.delete(backups);
    if (watched.size === 0) process.off("beforeExit", backUpAll);
  };
}

function backUpAll(): void {
  for (const [backups, state] of watched) {
    const { unsavedIndex } = backups;
    if (unsavedIndex === undefined || unsavedIndex === state.triedIndex) continue;
    state.triedIndex = unsavedIndex;
    void backups.beforeExit(state.waitMs);
  }
}
