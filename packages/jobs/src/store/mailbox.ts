/*
 * The mailbox of a job, under `step/ID/`:
 *
 *   mail/INDEX   a message, as a `StoredStep`
 *   post/ID      the id of a message, which is refused from then on
 *   posted       the number and size of all messages
 *
 * A message stays when it is received: the journal entry of the `receive` names its index.
 */
import { EngineError } from "@d-engine/core";
import { finishedStep, STEPS_MAX } from "./journal-entry.js";
import { refuseOlderWorkers } from "./older-workers.js";
import type { QueueChange } from "./queue-change.js";
import { isReachable, notifyJob } from "./waits.js";

const mailboxBytesMax = 16 * 1_048_576;

/** Appends a message. Returns false if the job can no longer get it, or has got one with its id. */
export async function postMessage(
  change: QueueChange,
  id: string,
  message: { readonly id: string | undefined; readonly json: string },
): Promise<boolean> {
  const { store, draft } = change;
  const totalsKey = `${store.keys.steps(id)}posted`;
  const idKey = message.id === undefined ? undefined : `${store.keys.steps(id)}post/${message.id}`;
  const [job, totals = { count: 0, bytes: 0 }, isDuplicate] = await Promise.all([
    change.load(id),
    change.value<{ count: number; bytes: number }>(totalsKey),
    idKey && change.value<true>(idKey),
  ]);
  if (!isReachable(job) || isDuplicate) return false;
  await refuseOlderWorkers(store, job, "post");
  const [count, bytes] = [totals.count + 1, totals.bytes + Buffer.byteLength(message.json)];
  if (count > STEPS_MAX || bytes > mailboxBytesMax) {
    throw new EngineError(
      "INVALID_REQUEST",
      `post: the mailbox of job ${JSON.stringify(id)} is full, with ${totals.count} messages of ${totals.bytes} bytes; ` +
        `the limit is ${STEPS_MAX} messages of ${mailboxBytesMax} bytes, so continue in a new job`,
    );
  }
  draft.put(store.keys.message(id, totals.count), finishedStep({ at: store.now() }, message.json));
  draft.put(totalsKey, JSON.stringify({ count, bytes }));
  if (idKey !== undefined) draft.put(idKey, "true");
  await notifyJob(change, job);
  return true;
}
