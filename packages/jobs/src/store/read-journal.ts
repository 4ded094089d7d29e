import type { KeyRecord } from "@d-engine/client";
import { numberAt } from "../../core/sortable.js";
import type { ChildResult, OpenChild } from "../../store/family.js";
import { EXTENDED, parse, type StoredJob, textOf } from "../../store/job-record.js";
import type { QueueStore } from "../../store/queue-store.js";
import type { StoredStep } from "../../store/waits.js";
import type { Children, LoadedStep, LoadedSteps } from "./attempt-port.js";

/** Reads what earlier runs of a job have stored. */
export async function readSteps(store: QueueStore, job: StoredJob): Promise<LoadedSteps> {
  const steps = new Map<string, LoadedStep>();
  if (job.record.version !== EXTENDED) return { steps, children: new Map() };
  let hasChildren = false;
  await forEach(store, store.keys.step(job.id), (key, { value, modRevision: revision }) => {
    steps.set(key, { ...parse<StoredStep>(value), revision, bytes: value.length });
    hasChildren ||= key.startsWith("children/");
  });
  return { steps, children: hasChildren ? await readChildren(store, job) : new Map() };
}

/** Reads the children of all steps of a job, or of one. */
export async function readChildren(
  store: QueueStore,
  { id, record: { brood, failedStep } }: StoredJob,
  only?: string,
): Promise<Map<string, Children>> {
  const { keys } = store;
  const all = new Map<string, Children>();
  const placeOf = (key: string) => {
    const step = only ?? stepIn(key);
    if (!all.has(step)) all.set(step, { open: new Map(), ended: new Map() });
    return { step, children: all.get(step)!, index: numberAt(key, key.lastIndexOf("/") + 1) };
  };
  // A child moves from the first range to the second, so this order misses none.
  if (brood !== undefined) {
    await forEach(store, keys.children(brood, only), (key, { value }) => {
      const { children, index } = placeOf(key);
      children.open.set(index, parse<OpenChild>(value));
    });
  }
  await forEach(store, keys.results(id, only), (key, { value }) => {
    const { step, children, index } = placeOf(key);
    const result = parse<ChildResult>(value);
    const runsAgain = step === failedStep && result.error !== undefined && result.brood !== brood;
    if (!runsAgain) children.ended.set(index, result);
  });
  return all;
}

/** Returns the name in `LENGTH+NAME/INDEX`. */
function stepIn(key: string): string {
  const end = key.lastIndexOf("/");
  return key.slice(end - numberAt(key, 0), end);
}

/** Visits the keys with a prefix, which it strips. */
async function forEach(
  store: QueueStore,
  prefix: string,
  visit: (key: string, record: KeyRecord) => void,
): Promise<void> {
  for await (const { entries } of store.client.pages({ prefix }, { consistency: "linearizable" }))
    for (const record of entries) visit(textOf(record.key).slice(prefix.length), record);
}
