/*
 * The output of a job. It is under `step/ID/`, so that every release removes it with the job:
 *
 *   _output/CURSOR      an `OutputChunk`, under the cursor of its last event
 *   _source/step/NAME   the `OutputSource` of a step
 *   _source/after/CALL  that of the handler's own code, between the outcome of CALL and the next outcome
 *
 * A cursor is the attempt's token and the number of the event in that attempt. So a repeated write changes
 * nothing, and a cursor is never reused by another job with the same id.
 */

import { sortable } from "../core/sortable.ts";
import type { QueueReader } from "./draft.ts";
import { parse } from "./job-record.ts";
import type { QueueChange } from "./queue-change.ts";
import { spanOf } from "./queue-keys.ts";
import { forEach } from "./read-journal.ts";

export const OUTPUT_VALUE_BYTES_MAX = 65_536;
export const OUTPUT_BYTES_MAX = 16 * 1_048_576;
/** Each value counts this much more than its JSON. */
export const OUTPUT_EVENT_BYTES = 32;

export const VALUE = 0;
export const RESTART = 1;
export const DROPPED = 2;

/** `delayMs` counts from the chunk's time, and `step` is an index into its steps, or -1. */
export type StoredEvent = [kind: number, delayMs: number, step: number, payload: unknown];

export interface OutputChunk {
  readonly token: number;
  /** The number of the first event. */
  readonly first: number;
  readonly at: number;
  /** The size of the job's output, up to the end of this chunk. */
  readonly bytes: number;
  readonly steps: readonly string[];
  readonly events: readonly StoredEvent[];
}

/** Code that has emitted values, and may run again. */
export interface OutputSource {
  /** The cursor of its first value. */
  readonly first: string;
  /** The number of values that a replay skips, because the handler has moved past them. */
  readonly settled?: number | undefined;
  /** The cursor of the first value after those. */
  readonly open?: string | undefined;
}

/** The facts that an attempt needs in order to continue an output. */
export interface OutputState {
  readonly bytes: number;
  readonly sources: ReadonlyMap<string, OutputSource>;
}

export function cursorOf(token: number, event: number): string {
  return `${sortable(token)}-${sortable(event)}`;
}

export async function readOutputState(store: QueueReader, id: string): Promise<OutputState> {
  const { keys } = store;
  const sources = new Map<string, OutputSource>();
  const [{ entries }] = await Promise.all([
    store.read({ prefix: keys.output(id) }, { order: "descending", limit: 1 }),
    forEach(store, spanOf(keys.outputSources(id)), (key, { value }) =>
      sources.set(key, parse(value)),
    ),
  ]);
  return { bytes: entries[0] ? parse<OutputChunk>(entries[0].value).bytes : 0, sources };
}

/**
 * Returns a function that marks the values of forgotten calls as outdated. `keys` are those of their
 * entries. A step marks its own values when it runs again, but the handler may never get to it.
 */
export async function planForgetOutput(
  { store, draft, known }: QueueChange,
  id: string,
  keys: readonly string[],
): Promise<() => void> {
  const { bytes, sources } = await readOutputState(store, id);
  const outdated = keys.flatMap((key) => [key, `after/${key}`]).filter((one) => sources.has(one));
  if (outdated.length === 0 || bytes > OUTPUT_BYTES_MAX) return () => undefined;
  const steps = outdated.filter((one) => one.startsWith("step/"));
  const events = steps.map((one, at): StoredEvent => [RESTART, 0, at, sources.get(one)!.first]);
  const [from] = outdated
    .filter((one) => one.startsWith("after/"))
    .map((one) => sources.get(one)!.first)
    .sort();
  if (from !== undefined) events.push([RESTART, 0, -1, from]);
  // The revision lies between the tokens of the job's last attempt and of its next.
  const chunk: OutputChunk = {
    token: known.revision,
    first: 0,
    at: store.now(),
    bytes,
    steps: steps.map((one) => one.slice("step/".length)),
    events,
  };
  return () => {
    const cursor = cursorOf(chunk.token, events.length - 1);
    draft.put(store.keys.output(id) + cursor, JSON.stringify(chunk));
    for (const name of outdated) draft.delete(store.keys.outputSources(id) + name);
    for (const [name, { first }] of sources)
      if (from !== undefined && name.startsWith("after/") && first >= from)
        draft.delete(store.keys.outputSources(id) + name);
  };
}
