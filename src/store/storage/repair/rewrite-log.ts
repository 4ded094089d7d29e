import { EngineError } from "../../../base/errors.ts";
import { type BatchId, LOG_ORIGIN, type LogIndex } from "../../../base/ids.ts";
import type { Entry } from "../../../raft/entry.ts";
import type { LogWrite } from "../../../raft/ports/log-store.ts";
import type { NodeIdentity, OpenedStorage } from "../../../raft/ports/storage-engine.ts";
import { FileStorage } from "../file-storage.ts";
import { withTerm } from "../log/reconcile-snapshot.ts";
import type { FileStorageOptions } from "../storage-options.ts";
import type { ReadableState } from "./readable-state.ts";
import type { LogSurvey } from "./survey-log.ts";

/**
 * Creates a data directory whose log looks as if it had been purged up to the snapshot in `state`:
 * it has the same hard state and the entries after the snapshot. It uses the regular log writer, so
 * that there is only one write path.
 */
export async function rewriteLog(
  options: FileStorageOptions,
  old: {
    readonly identity: NodeIdentity;
    readonly log: LogSurvey;
    readonly state: ReadableState;
    readonly entries: AsyncIterable<readonly Entry[]>;
  },
): Promise<void> {
  const { identity, log, state, entries } = old;
  const storage = new FileStorage(options);
  const opened = await storage.open({ createIdentity: () => identity });
  try {
    const write = writerOf(opened);
    const base = state.snapshot?.lastIncluded ?? LOG_ORIGIN;
    const known = log.stretches.flatMap((stretch) => stretch.hardState ?? []).at(-1);
    const hardState = withTerm(known, state.last.term);
    const reset = base.index === 0 ? undefined : base;
    await write({ hardState, reset, entries: [], commitIndex: base.index });
    for await (const piece of entries) {
      const last = piece.at(-1)!.index;
      const commitIndex = Math.min(last, state.committed) as LogIndex;
      await write({ hardState: undefined, entries: piece, commitIndex });
    }
  } finally {
    await opened.close();
  }
}

/** Returns a function that writes one batch at a time and resolves when the batch is durable. */
function writerOf({ log }: OpenedStorage): (write: Omit<LogWrite, "batch">) => Promise<void> {
  let batch = 0;
  let failure: Error | undefined;
  let ended: { resolve(): void; reject(error: Error): void } | undefined;
  const failed = (error: Error): void => {
    failure ??= error;
    ended?.reject(error);
  };
  log.start({
    persisted: () => ended?.resolve(),
    failed,
    // A node would wait for disk space, but a repair fails and can be rerun later.
    room: (available) => {
      if (!available) failed(diskFull());
    },
  });
  return (write) =>
    new Promise<void>((resolve, reject) => {
      ended = { resolve, reject };
      if (failure === undefined) log.write({ ...write, batch: ++batch as BatchId });
      else reject(failure);
    });
}

function diskFull(): EngineError {
  const message =
    "not enough disk space to rewrite the log; nothing was changed, so free some space and try again";
  return new EngineError("DISK_FULL", message);
}
