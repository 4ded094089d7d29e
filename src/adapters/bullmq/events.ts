import { type TxnCondition, txnParts } from "../../client/api/kv/txn-steps.ts";
import { noteEvents, shedEvents } from "./event-trimming.ts";
import type { QueueKeys } from "./queue-keys.ts";
import type { Draft } from "./store/draft.ts";

/** An event as a Redis stream holds it: field names alternating with their values. */
export type EventFields = readonly string[];

/** What one commit announces for one queue. */
interface Outbox {
  readonly events: EventFields[];
  mayBeDrained: boolean;
  /** Overrides the queue's limit on the number of events. */
  maxLength?: number | undefined;
}

/** A key takes no further event once its value has this length. */
const chunkChars = 64 * 1024;

/** Records an event. Values are converted to text, and fields without a value are left out. */
export function emit(draft: Draft, queue: QueueKeys, fields: Record<string, unknown>): void {
  const flat: string[] = [];
  for (const name in fields) if (fields[name] !== undefined) flat.push(name, String(fields[name]));
  for (const text of flat) draft.chars += text.length;
  outboxOf(draft, queue).events.push(flat);
  draft.changes += 1;
}

/** Records `drained` if the commit leaves the queue without ready and active jobs. */
export function emitIfDrained(draft: Draft, queue: QueueKeys): void {
  outboxOf(draft, queue).mayBeDrained = true;
}

/** Wakes the idle workers of a queue. The key is never compared, so it causes no conflicts. */
export function wake(draft: Draft, queue: QueueKeys): void {
  draft.putText(queue.wake, "");
}

/** Records an application's event. The result returns its id once the draft has been committed. */
export function publish(
  draft: Draft,
  queue: QueueKeys,
  fields: Record<string, unknown>,
  maxLength: number | undefined,
): () => string {
  const outbox = outboxOf(draft, queue);
  const index = outbox.events.length;
  outbox.maxLength = maxLength;
  emit(draft, queue, fields);
  return () => `${draft.revision}-${index}`;
}

function outboxOf(draft: Draft, queue: QueueKeys): Outbox {
  return draft.local(queue.events, () => {
    const outbox = { events: [], mayBeDrained: false };
    draft.beforeCommit.push(() => write(draft, queue, outbox));
    return outbox;
  });
}

function write(draft: Draft, queue: QueueKeys, { events, mayBeDrained, maxLength }: Outbox): void {
  const newKey = (count: number) => `${queue.events}${draft.newOrder()}.${count}`;
  const chunks: string[][] = [];
  let chars = chunkChars;
  for (const event of events) {
    const text = JSON.stringify(event);
    chars += text.length;
    if (chars > chunkChars) {
      chunks.push([]);
      chars = text.length;
    }
    chunks.at(-1)?.push(text);
  }
  for (const chunk of chunks) draft.putText(newKey(chunk.length), `[${chunk.join(",")}]`);
  const written = { count: events.length, maxLength };
  draft.afterCommit.push(() => noteEvents(draft.attempt.store, queue, written));
  draft.whenFull.push(() => shedEvents(draft.attempt.store, queue));
  if (!mayBeDrained) return;
  // The store decides, so that jobs which finish at the same time neither conflict nor each leave
  // the event to the other. Conditions see the state before the commit.
  const isEmptied: TxnCondition[] = [];
  for (const prefix of [queue.index.ready, queue.index.active]) {
    const growth = draft.sets.get(prefix)?.growth ?? 0;
    if (growth > 0) return;
    isEmptied.push({ key: { prefix }, count: Math.abs(growth) });
  }
  const put = { kind: "put", key: newKey(1), value: '[["event","drained"]]' } as const;
  draft.steps.push({ kind: "txn", ...txnParts(isEmptied, [put]) });
}
