/*
 * A waiting job's place in line and the cursors of its output begin with a revision. Another store
 * may be at a lower one, so its new jobs would overtake the imported ones, and new output would come
 * before old. An import therefore moves both to revision 0, which no store issues, and likewise the
 * permits of rate limits, whose first one says when the next job may start.
 */
import { numberAt, sortable } from "../core/sortable.ts";
import { type DueKind, type DueValues, dueKey } from "./due-keys.ts";
import { type ActiveEntry, type JobRecord, type NextEntry, parse } from "./job-record.ts";
import { RELATIVE_KEYS } from "./queue-keys.ts";
import type { ScheduleRecord } from "./schedules.ts";
import {
  cursorOf,
  type OutputChunk,
  type OutputSource,
  RESTART,
  type StoredEvent,
} from "./stored-output.ts";

/** An order that gets this prefix sorts before all that a store issues. */
export const BEFORE_ALL = "a0";

/** A key without its queue's prefix, with one character per byte, and its value. */
export interface QueuePair {
  readonly key: string;
  readonly value: Uint8Array;
}

/** Converts the keys of `queue()` for another store. It must see a job's output in key order. */
export class ImportedJobs {
  /** The `step/ID/` of the last output, the number at which each attempt starts, and the next. */
  #output = { steps: "", starts: new Map<number, number>(), next: 0 };

  /** Throws if the value is not what its key calls for. */
  convert(queue: string, { key, value }: QueuePair): QueuePair {
    if (key.startsWith("job/")) {
      const record = parse<JobRecord>(value);
      const pause = record.pause && { ...record.pause, from: placeOf(record.pause.from) };
      return pairOf(key, { ...record, key: placeOf(record.key), pause });
    }
    if (key.startsWith("next/")) {
      const next = parse<NextEntry>(value);
      return pairOf(key, { ...next, key: placeOf(next.key) });
    }
    if (key.startsWith("open/active/")) {
      const entry = parse<ActiveEntry>(value);
      return pairOf(key, { ...entry, from: placeOf(entry.from) });
    }
    const steps = stepsOf(key);
    if (steps === undefined) return { key: placeOf(key), value };
    if (key.startsWith("_output/", steps.length)) return this.#chunk(queue, steps, parse(value));
    if (!key.startsWith("_source/", steps.length)) return { key, value };
    const source = parse<OutputSource>(value);
    const open = source.open && this.#cursor(source.open);
    return pairOf(key, { ...source, first: this.#cursor(source.first), open });
  }

  /** Numbers the events of all attempts as if one attempt had made them. */
  #chunk(queue: string, steps: string, chunk: OutputChunk): QueuePair {
    if (this.#output.steps !== queue + steps)
      this.#output = { steps: queue + steps, starts: new Map(), next: 0 };
    const output = this.#output;
    if (!output.starts.has(chunk.token)) output.starts.set(chunk.token, output.next);
    const first = output.starts.get(chunk.token)! + chunk.first;
    output.next = first + chunk.events.length;
    const events = chunk.events.map(([kind, delayMs, step, payload]): StoredEvent => {
      return [kind, delayMs, step, kind === RESTART ? this.#cursor(payload as string) : payload];
    });
    const key = `${steps}_output/${cursorOf(0, output.next - 1)}`;
    return pairOf(key, { ...chunk, token: 0, first, events });
  }

  #cursor(old: string): string {
    const start = this.#output.starts.get(numberAt(old, 0)) ?? this.#output.next;
    return cursorOf(0, start + numberAt(old, old.indexOf("-") + 1));
  }
}

/** Returns the key through which workers find a `schedule/ID`, or `undefined` if it has no next time. */
export function nextTimeOf({ key, value }: QueuePair): QueuePair | undefined {
  const { nextAt: time, job } = parse<ScheduleRecord>(value);
  if (time === undefined) return undefined;
  const name = key.slice(RELATIVE_KEYS.schedule("").length);
  const id = Buffer.from(name, "latin1").toString();
  return duePair("schedule", { time, name }, { id, bytes: job.bytes });
}

/** Returns the keys that make a worker admit the next job of every group whose limits allow that. */
export function groupCheck(): QueuePair[] {
  return [
    duePair("group", { time: 0, name: "/" }, { from: "" }),
    { key: RELATIVE_KEYS.dueWake("group"), value: new Uint8Array() },
  ];
}

function duePair<Kind extends DueKind>(
  kind: Kind,
  due: { readonly time: number; readonly name: string },
  value: DueValues[Kind],
): QueuePair {
  return pairOf(dueKey(RELATIVE_KEYS, kind, due), value);
}

/**
 * Returns the `step/ID/` of a key in a job's journal, or `undefined` for any other key. The mod
 * revisions of these keys decide which signal, message or cancellation came first.
 */
export function journalOf(key: string): string | undefined {
  const steps = stepsOf(key);
  return steps === undefined || key[steps.length] === "_" ? undefined : steps;
}

function stepsOf(key: string): string | undefined {
  if (!key.startsWith("step/")) return undefined;
  const idLength = numberAt(key, "step/".length);
  // The length of an id counts characters, not bytes.
  const text = Buffer.from(key, "latin1").toString();
  const steps = text.slice(0, "step/".length + sortable(idLength).length + idLength + 1);
  return steps.endsWith("/") ? key.slice(0, Buffer.byteLength(steps)) : undefined;
}

/** The start of a ready key, a standby key or a permit. Other keys sort by time. */
const ordered = /^(?:open\/ready(?:-v2)?|(?:open\/standby|permit)\/[^/]*|live\/permit)\//;

/** Moves a key to the front of its priority, group or rate limit. */
function placeOf(key: string): string {
  const [start] = ordered.exec(key) ?? [];
  if (start === undefined) return key;
  const priority = start.startsWith("open/ready") ? sortable(numberAt(key, start.length)) : "";
  const at = start.length + priority.length;
  return key.slice(0, at) + BEFORE_ALL + key.slice(at);
}

function pairOf(key: string, value: object): QueuePair {
  return { key, value: Buffer.from(JSON.stringify(value)) };
}
