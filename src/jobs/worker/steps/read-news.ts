import { familyIdOf, parse, type StoredJob } from "../../store/job-record.ts";
import type { StoredStep } from "../../store/journal-entry.ts";
import type { QueueStore } from "../../store/queue-store.ts";
import {
  loadedStep,
  readChildren,
  readMessages,
  stepsWithOpenChildren,
} from "../../store/read-journal.ts";
import type { News, NewsRequest } from "./attempt-port.ts";

/** A handler may have thousands of waits, and a client limits its calls in flight. */
const readsAtOnce = 50;

/** Reads what has come for the open waits of a running job. */
export async function readNews(
  store: QueueStore,
  job: StoredJob,
  wanted: NewsRequest,
): Promise<News> {
  const { keys } = store;
  const { messagesFrom } = wanted;
  const keyOf = (name: string) => keys.step(job.id, `signal/${name}`);
  const [values, messages] = await Promise.all([
    wanted.signals.length === 0 ? [] : store.values(wanted.signals.map(keyOf)),
    messagesFrom === undefined ? [] : readMessages(store, job.id, messagesFrom),
  ]);
  const ended = wanted.signals.filter(
    (_, at) => values[at] && "at" in parse<StoredStep>(values[at]),
  );
  const signals = await readEach(ended, async (name) => {
    const [record] = (await store.read(keyOf(name))).entries;
    return record && loadedStep(record);
  });
  const open = await stepsWithOpenChildren(store, familyIdOf(job.record)!, wanted.children);
  const children = await readEach(
    wanted.children.filter((step) => !open.has(step)),
    async (step) => (await readChildren(store, job, step)).get(step),
  );
  return { signals, children, messages };
}

async function readEach<Value>(
  names: readonly string[],
  read: (name: string) => Promise<Value | undefined>,
): Promise<Map<string, Value>> {
  const found = new Map<string, Value>();
  for (let from = 0; from < names.length; from += readsAtOnce) {
    const values = await Promise.all(names.slice(from, from + readsAtOnce).map(read));
    for (const [at, value] of values.entries()) if (value) found.set(names[from + at]!, value);
  }
  return found;
}
