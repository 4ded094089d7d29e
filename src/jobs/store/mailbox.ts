/*
 * The mailbox of a job, under `step/ID/`:
 *
 *   mail/INDEX   a message, as a `StoredStep`
 *   post/ID      the id of a message, which is refused from then on
 *   posted       the number and size of all messages
 *
 * A message stays when it is received: the journal entry of the `receive` names its index.
 */
import { EngineError } from "../../base/errors.ts";
import { parse } from "./job-record.ts";
import { finishedStep, type WaitEntry } from "./journal-entry.ts";
import type { QueueChange } from "./queue-change.ts";
import { stepsMaxOf } from "./queue-config.ts";
import { spanOf } from "./queue-keys.ts";
import { forEach } from "./read-journal.ts";
import { isReachable, notifyJob } from "./waits.ts";

const mailboxBytesMax = 16 * 1_048_576;

/** Appends a message. Returns false if the job can no longer get it, or has got one with its id. */
export async function postMessage(
  change: QueueChange,
  id: string,
  message: { readonly id: string | undefined; readonly json: string },
): Promise<boolean> {
  const { store, draft } = change;
  const totalsKey = totalsKeyOf(change, id);
  const idKey = message.id === undefined ? undefined : `${store.keys.steps(id)}post/${message.id}`;
  const [job, totals = { count: 0, bytes: 0 }, isDuplicate] = await Promise.all([
    change.load(id),
    change.value<{ count: number; bytes: number }>(totalsKey),
    idKey && change.value<true>(idKey),
  ]);
  if (!isReachable(job) || isDuplicate) return false;
  const [count, bytes] = [totals.count + 1, totals.bytes + Buffer.byteLength(message.json)];
  const countMax = stepsMaxOf(change.known.config);
  if (count > countMax || bytes > mailboxBytesMax) {
    throw new EngineError(
      "INVALID_REQUEST",
      `post: the mailbox of job ${JSON.stringify(id)} is full, with ${totals.count} messages of ${totals.bytes} bytes; ` +
        `the limit is ${countMax} messages (stepsMax) of ${mailboxBytesMax} bytes, so continue in a new job`,
    );
  }
  draft.put(store.keys.message(id, totals.count), finishedStep({ at: store.now() }, message.json));
  draft.put(totalsKey, JSON.stringify({ count, bytes }));
  if (idKey !== undefined) draft.put(idKey, "true");
  await notifyJob(change, job, job.record.hasMail ? undefined : { hasMail: true });
  return true;
}

/** Counts the messages that an active job has not received, and makes the commit depend on that. */
export async function countUnread(change: QueueChange, id: string): Promise<number> {
  const { store } = change;
  let unread = (await change.value<{ count: number }>(totalsKeyOf(change, id)))?.count ?? 0;
  await forEach(store, spanOf(store.keys.entry(id, "message/")), (_, { value }) => {
    if (parse<WaitEntry>(value).message !== undefined) unread -= 1;
  });
  return unread;
}

function totalsKeyOf({ store }: QueueChange, id: string): string {
  return `${store.keys.steps(id)}posted`;
}
