import type { KeySelection } from "@d-engine/client";
import type { OutputEvent, OutputOptions } from "../api/output-types.js";
import { parse, parseRecord } from "./job-record.js";
import { watchJob } from "./job-watch.js";
import { spanOf } from "./queue-keys.js";
import type { QueueStore } from "./queue-store.js";
import { noSuchJob } from "./read-jobs.js";
import { cursorOf, DROPPED, type OutputChunk, RESTART, VALUE } from "./stored-output.js";

/** A reader holds no more chunks than this. */
const chunksPerRead = 64;

/** The watch only wakes the reader, so a slow reader needs no buffer and misses nothing. */
export function readOutput(
  store: QueueStore,
  id: string,
  options: OutputOptions,
): AsyncIterableIterator<OutputEvent> {
  const { start: prefix, end } = spanOf(store.keys.output(id));
  const others = [{ prefix }];
  return watchJob(store, { id, others, signal: options.signal }, async function* (changes, signal) {
    const follows = options.follow ?? true;
    const readOnce = (keys: KeySelection) => store.read(keys, { limit: chunksPerRead, signal });
    const read = follows ? (keys: KeySelection) => changes.persist(() => readOnce(keys)) : readOnce;
    let after = options.after ?? "";
    let createRevision: number | undefined;
    for (let isBehind = false; ;) {
      if (follows && !isBehind) await changes.next();
      const span = { start: `${prefix}${after}\0`, end };
      const page = await read(span);
      // Reading the job second proves that its output had not been removed.
      const [job] = (await read(store.keys.job(id))).entries;
      createRevision ??= job?.createRevision;
      if (job === undefined || job.createRevision !== createRevision) throw noSuchJob(store, id);
      for (const { value } of page.entries) {
        for (const event of eventsOf(parse(value))) {
          if (event.cursor <= after) continue;
          signal.throwIfAborted();
          after = event.cursor;
          yield event;
        }
      }
      const hasFinished = parseRecord(job.value).finishedAt !== undefined;
      isBehind = page.more || (hasFinished && job.modRevision > page.revision);
      if (!isBehind && (hasFinished || !follows)) return;
    }
  });
}

const shapes: Readonly<Record<number, readonly [OutputEvent["kind"], field: string]>> = {
  [VALUE]: ["value", "value"],
  [RESTART]: ["restart", "from"],
  [DROPPED]: ["dropped", "reason"],
};

function eventsOf({ token, first, at, steps, events }: OutputChunk): OutputEvent[] {
  return events.map(([code, delayMs, step, payload], index) => {
    const [kind, field] = shapes[code]!;
    const place = {
      cursor: cursorOf(token, first + index),
      ...(step >= 0 && { step: steps[step] }),
    };
    return { kind, [field]: payload, ...place, at: at + delayMs } as unknown as OutputEvent;
  });
}
