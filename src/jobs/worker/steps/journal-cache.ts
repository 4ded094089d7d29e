import type { Clock, Timer } from "../../../base/ports/clock.ts";
import { textOf } from "../../../base/text.ts";
import type { KeyRecord } from "../../../client/api/watch-types.ts";
import type { Membership } from "../../core/presence.ts";
import type { SpanReader } from "../../store/read-journal.ts";
import type { Claim } from "../claims.ts";

type Stored = Pick<KeyRecord, "value" | "modRevision">;

/** The keys of one span, without their prefix and in order, as they were at `revision`. */
interface Copy {
  readonly records: ReadonlyMap<string, Stored>;
  readonly revision: number;
  readonly bytes: number;
}

/** The bytes of one job's copies, below which reading them again is cheap, and those of all jobs. */
const bytesKept = { min: 16_384, max: 64 * 1_048_576 };
const bytesPerKey = 200;
/** A job that pauses for longer hardly notices the cost of one full read. */
const keptMs = 60_000;

/**
 * Keeps the journals of a worker's paused jobs, so that waking reads only what is new. A copy is never
 * trusted: each use asks the store for the keys that have changed since, and for the number of all keys.
 * That number exposes any deletion, and then the whole span is read again.
 */
export class JournalCache {
  readonly #clock: Clock;
  /** By the job's id, least recently used first. Each job has its copies by the start of their span. */
  readonly #jobs = new Map<string, { readonly copies: Map<string, Copy>; readonly timer: Timer }>();
  #bytes = 0;
  #membership: Membership | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  readerFor({ job: { id }, membership }: Claim): SpanReader {
    // After a restore, revisions stand for other writes. No lease outlasts one.
    if (membership !== this.#membership) this.clear();
    this.#membership = membership;
    return async (store, span, visit) => {
      const copy = await readChanges(store, span, this.#jobs.get(id)?.copies.get(span.start));
      if (membership === this.#membership) this.#keep(id, span.start, copy);
      for (const [key, record] of copy.records) visit(key, record);
    };
  }

  forget(id: string): void {
    const job = this.#jobs.get(id);
    if (job === undefined) return;
    job.timer.cancel();
    for (const { bytes } of job.copies.values()) this.#bytes -= bytes;
    this.#jobs.delete(id);
  }

  clear(): void {
    this.#membership = undefined;
    for (const id of this.#jobs.keys()) this.forget(id);
  }

  #keep(id: string, start: string, copy: Copy): void {
    const copies = this.#jobs.get(id)?.copies ?? new Map<string, Copy>();
    if (copy.bytes < bytesKept.min && !copies.has(start)) return;
    this.forget(id);
    for (const { bytes } of copies.set(start, copy).values()) this.#bytes += bytes;
    this.#jobs.set(id, { copies, timer: this.#clock.setTimer(keptMs, () => this.forget(id)) });
    for (const oldest of this.#jobs.keys()) {
      if (this.#bytes <= bytesKept.max) break;
      this.forget(oldest);
    }
  }
}

async function readChanges(
  store: Parameters<SpanReader>[0],
  span: Parameters<SpanReader>[1],
  old: Copy | undefined,
): Promise<Copy> {
  const { start, end, prefix = start } = span;
  const options = {
    consistency: "linearizable",
    ...(old && { minModRevision: old.revision + 1 }),
  } as const;
  let records = new Map(old?.records);
  let whole: { readonly count: number; readonly revision: number } | undefined;
  for await (const page of store.client.pages({ start, end }, options)) {
    whole ??= page;
    // A view would keep the whole response in memory.
    for (const { key, value, modRevision } of page.entries)
      records.set(textOf(key).slice(prefix.length), {
        value: old ? Uint8Array.from(value) : value,
        modRevision,
      });
  }
  if (old !== undefined && records.size !== whole!.count)
    return readChanges(store, span, undefined);
  // Readers depend only on the order of ASCII parts, such as `log/` before `own/`.
  if (old !== undefined && records.size > old.records.size)
    records = new Map([...records].sort(([a], [b]) => (a < b ? -1 : 1)));
  let bytes = 0;
  for (const { value } of records.values()) bytes += value.length + bytesPerKey;
  return { records, revision: whole!.revision, bytes };
}
