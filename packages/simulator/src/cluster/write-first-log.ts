import {
  type BatchId,
  type Entry,
  type HardState,
  LOG_ORIGIN,
  type LogStore,
  type LogWrite,
} from "@d-engine/core";

/** Writes an initial log, and resolves with the write once it is durable. */
export async function writeFirstLog(
  log: LogStore,
  hardState: HardState,
  entries: readonly Entry[],
): Promise<LogWrite> {
  const write = { batch: 1 as BatchId, hardState, entries, commitIndex: LOG_ORIGIN.index };
  await new Promise<void>((persisted, failed) => {
    log.start({ persisted: () => persisted(), failed });
    log.write(write);
  });
  return write;
}
