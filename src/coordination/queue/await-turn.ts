import { EngineError, isEngineError } from "../../base/errors.ts";
import type { CancelSignal } from "../../base/ports/cancel-signal.ts";
import { textOf } from "../../base/text.ts";
import { sleep } from "../../base/timing/sleep.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import type { WatchEvent } from "../../client/api/watch-types.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { signalFor } from "../internal/cheap-signal.ts";
import { isPassing, REPEAT_PAUSE_MS } from "../internal/passing-errors.ts";
import type { Handover } from "./handover.ts";
import type { QueueKeys } from "./queue-keys.ts";
import { readPredecessor, readQueue } from "./read-queue.ts";

export interface Waiting {
  readonly client: CoordinationClient;
  readonly keys: QueueKeys;
  /** Key of the waiting entry. */
  readonly place: string;
  /** Create revision of the entry's key. */
  readonly token: number;
  /** Number of entries that were ahead of this entry when it joined, if known. */
  readonly ahead: number | undefined;
  readonly handover: Handover;
  /** The entries that share the waiter's lease, by key. */
  readonly neighbors: Pick<ReadonlyMap<string, Handover>, "get">;
  readonly signal: CancelSignal;
}

/** The number of entries ahead of a waiter at a given revision. */
interface Ahead {
  count: number;
  revision: number;
}

/**
 * Waits until an entry is among the first `limit` in its queue. Returns `lost` if the entry itself
 * is gone, even if all entries ahead have left. Waiters avoid reading the whole queue, which would
 * be quadratic.
 *
 * With a limit of one, each waiter watches only its predecessor, so a release wakes a single
 * waiter. That waiter checks again, because its predecessor may merely have stopped waiting. A
 * predecessor with the same lease saves it both steps (`Handover`). With a
 * higher limit, any entry ahead may leave next, so each waiter starts from the count it got when
 * joining and counts deletions. This costs the cluster only watch events.
 */
export async function awaitTurn(waiting: Waiting): Promise<"held" | "lost"> {
  const { client, keys, token, signal } = waiting;
  const clock = AbstractKvClient.clockOf(client);
  let ahead: Ahead | undefined;
  if (waiting.ahead !== undefined) ahead = { count: waiting.ahead, revision: token };
  for (;;) {
    try {
      if (keys.limit === 1) return await awaitNoPredecessor(waiting);
      ahead ??= await countAhead(waiting);
      return ahead === undefined ? "lost" : await awaitEnoughDeletions(waiting, ahead);
    } catch (error) {
      signal.throwIfAborted();
      // Compaction is harmless: read the queue again.
      const isCompacted = isEngineError(error, "COMPACTED");
      if (!isPassing(error) && !isCompacted) throw error;
      if (isCompacted) ahead = undefined;
      await sleep(clock, REPEAT_PAUSE_MS, { signal });
    }
  }
}

async function awaitNoPredecessor(waiting: Waiting): Promise<"held" | "lost"> {
  const { client, keys, place, token, handover, neighbors } = waiting;
  const signal = signalFor(client, waiting.signal);
  for (;;) {
    const view = await readPredecessor({ client, keys, place, token, signal });
    if (!view.exists) return "lost";
    handover.seenRevision = view.revision;
    const predecessor = view.ahead.at(-1);
    if (predecessor === undefined) return "held";
    const neighbor = neighbors.get(predecessor);
    const result = await neighbor?.wait({ key: place, token, handover }, waiting.signal);
    if (result === "handed") return "held";
    if (result === "left") continue;
    await awaitDeletion(waiting, predecessor, Math.max(view.revision, neighbor?.seenRevision ?? 0));
  }
}

async function awaitDeletion({ client, keys, signal }: Waiting, key: string, since: number) {
  const options = {
    fromRevision: since + 1,
    only: "delete",
    signal: signalFor(client, signal),
  } as const;
  for await (const _ of client.watch(key, options)) return;
  throw watchEnded(keys);
}

/** Returns `undefined` if the entry is gone. */
async function countAhead({ client, keys, place, signal }: Waiting): Promise<Ahead | undefined> {
  const {
    exists: isThere,
    ahead,
    revision,
  } = await readQueue(client, keys, place, signalFor(client, signal));
  return isThere ? { count: ahead.length, revision } : undefined;
}

/** Waits until enough entries ahead are deleted. New entries only ever join at the back. */
async function awaitEnoughDeletions(waiting: Waiting, ahead: Ahead): Promise<"held" | "lost"> {
  const { client, keys, place, token, signal } = waiting;
  if (ahead.count < keys.limit) return "held";
  const from = { fromRevision: ahead.revision + 1, only: "delete", previous: true } as const;
  for await (const batch of client.watch(
    { prefix: keys.queue },
    { ...from, signal: signalFor(client, signal) },
  )) {
    for (const event of batch.events) {
      if (keyOf(event) === place) return "lost";
      if (event.previous === undefined) throw unknownEntry(keys);
      if (event.previous.createRevision < token) ahead.count -= 1;
    }
    ahead.revision = batch.revision;
    if (ahead.count < keys.limit) return "held";
  }
  throw watchEnded(keys);
}

function keyOf(event: WatchEvent): string {
  return textOf(event.kind === "delete" ? event.key : event.record.key);
}

/** A deleted key's previous record is available only until the history is compacted. */
function unknownEntry({ what }: QueueKeys): EngineError {
  return new EngineError("COMPACTED", `cannot determine which queue entry of ${what} was deleted`);
}

/** A watch ends without an error only when its client closes. */
function watchEnded({ what }: QueueKeys): EngineError {
  return new EngineError("CLOSED", `the client was closed while waiting for ${what}`);
}
