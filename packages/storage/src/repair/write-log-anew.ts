import {
  type BatchId,
  EngineError,
  type Entry,
  LOG_ORIGIN,
  type LogIndex,
  type LogWrite,
  type NodeIdentity,
  type OpenedStorage,
} from "@d-engine/core";
import { FileStorage } from "../file-storage.js";
import { withTerm } from "../log/lay-snapshot.js";
import type { FileStorageOptions } from "../storage-options.js";
import type { ReadableState } from "./readable-state.js";
import type { LogSurvey } from "./survey-log.js";

/**
 * Makes a data directory whose log is what a node would have that had purged its own up to the
 * snapshot of `state`: the same hard state, and the entries behind. By the log itself, so that there
 * is one way to write one.
 */
export async function writeLogAnew(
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

/** Writes one batch after the other; each promise resolves when its batch is durable. */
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
    // A node waits for room. A repair can be begun again when there is some.
    room: (available) => {
      if (!available) failed(noRoom());
    },
  });
  return (write) =>
    new Promise<void>((resolve, reject) => {
      ended = { resolve, reject };
      if (failure === undefined) log.write({ ...write, batch: ++batch as BatchId });
      else reject(failure);
    });
}

function noRoom(): EngineError {
  const message = "there is no room to write the log anew; nothing was changed, free some";
  return new EngineError("DISK_FULL", message);
}
