import type { KeySelection } from "../../client/api/key-selection.ts";
import type { KeyRecord, WatchEvent } from "../../client/api/watch-types.ts";
import type { OutputEvent, OutputOptions } from "../api/output-types.ts";
import { parse, parseRecord } from "./job-record.ts";
import { watchJob } from "./job-watch.ts";
import { spanOf } from "./queue-keys.ts";
import type { QueueStore } from "./queue-store.ts";
import { noSuchJob } from "./read-jobs.ts";
import { cursorOf, DROPPED, type OutputChunk, RESTART, VALUE } from "./stored-output.ts";

const chunksPerRead = 64;
/** A reader that is further behind its watch forgets the chunks, and reads them when it gets to them. */
const deliveredMax = { chunks: 64, bytes: 262_144 };

/**
 * Yields a chunk from the watch if it continues the last event, and reads the store in every other case
 * (rule: shared-output).
 */
export function readOutput(
  store: QueueStore,
  id: string,
  options: OutputOptions,
): AsyncIterableIterator<OutputEvent> {
  const { start: prefix, end } = spanOf(store.keys.output(id));
  const delivered = new DeliveredChunks();
  const take = (event: WatchEvent) => event.kind === "put" && delivered.add(event.record);
  const watched = { id, others: [{ prefix }], take, signal: options.signal };
  return watchJob(store, watched, async function* (changes, signal) {
    const follows = options.follow ?? true;
    const readOnce = (keys: KeySelection) => store.read(keys, { limit: chunksPerRead, signal });
    const read = follows ? (keys: KeySelection) => changes.persist(() => readOnce(keys)) : readOnce;
    let after = options.after ?? "";
    let createRevision: number | undefined;
    let [isBehind, hasFinished] = [!follows, false];

    const readPage = async (): Promise<readonly KeyRecord[]> => {
      const page = await read({ start: `${prefix}${after}\0`, end });
      // Reading the job second proves that its output had not been removed.
      const [job] = (await read(store.keys.job(id))).entries;
      createRevision ??= job?.createRevision;
      if (job === undefined || job.createRevision !== createRevision) throw noSuchJob(store, id);
      hasFinished = parseRecord(job.value).finishedAt !== undefined;
      isBehind = page.more || (hasFinished && job.modRevision > page.revision);
      delivered.readRevision = page.revision;
      return page.entries;
    };

    do {
      const mustRead = isBehind || (await changes.next());
      const chunks = mustRead ? undefined : delivered.takeAfter(after);
      for (const chunk of chunks ?? chunksOf(await readPage())) {
        for (const event of eventsOf(chunk)) {
          if (event.cursor <= after) continue;
          signal.throwIfAborted();
          after = event.cursor;
          yield event;
        }
      }
    } while (isBehind || (follows && !hasFinished));
  });
}

/** The chunks that a reader's watch has delivered, and that the reader has not asked for yet. */
class DeliveredChunks {
  /** The reader has read the chunks up to this revision from the store. */
  readRevision = 0;
  #records: KeyRecord[] = [];
  #bytes = 0;

  /** Returns false, and forgets all chunks, if this one exceeds a limit. */
  add(record: KeyRecord): boolean {
    this.#records.push(record);
    this.#bytes += record.value.length;
    const fits = this.#records.length <= deliveredMax.chunks && this.#bytes <= deliveredMax.bytes;
    if (!fits) this.#takeAll();
    return fits;
  }

  /**
   * Removes all chunks. Returns the unread ones, unless they fail to continue the event at `cursor`.
   * The watch on the job's record may lag, so a chunk with another token may be that of another job.
   */
  takeAfter(cursor: string): OutputChunk[] | undefined {
    const chunks: OutputChunk[] = [];
    let last = cursor;
    for (const { modRevision, value } of this.#takeAll()) {
      if (modRevision <= this.readRevision) continue;
      const chunk = parse<OutputChunk>(value);
      if (chunk.first === 0 || cursorOf(chunk.token, chunk.first - 1) !== last) return undefined;
      last = cursorOf(chunk.token, chunk.first + chunk.events.length - 1);
      chunks.push(chunk);
    }
    return chunks;
  }

  #takeAll(): KeyRecord[] {
    this.#bytes = 0;
    return this.#records.splice(0);
  }
}

/** Parses each chunk only when the reader gets to it. */
function* chunksOf(records: readonly KeyRecord[]): Generator<OutputChunk> {
  for (const { value } of records) yield parse(value);
}

const shapes: Readonly<Record<number, (payload: unknown, cursor: string) => object>> = {
  [VALUE]: (value, cursor) => ({ kind: "value", value, cursor }),
  [RESTART]: (from, cursor) => ({ kind: "restart", from, cursor }),
  [DROPPED]: (reason, cursor) => ({ kind: "dropped", reason, cursor }),
};

function eventsOf({ token, first, at, steps, events }: OutputChunk): OutputEvent[] {
  return events.map(([code, delayMs, step, payload], index) => {
    const event: { step?: string; at?: number } = shapes[code]!(
      payload,
      cursorOf(token, first + index),
    );
    if (step >= 0) event.step = steps[step]!;
    event.at = at + delayMs;
    return event as OutputEvent;
  });
}
