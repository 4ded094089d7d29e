import type { KeyRecord } from "@d-engine/client";
import { numberAt } from "../core/sortable.js";
import type { QueueReader } from "./draft.js";
import type { ChildResult, OpenChild } from "./family.js";
import { EXTENDED, parse, type StoredJob, textOf } from "./job-record.js";
import { entryOf, type JournalEntry, type StoredStep } from "./journal-entry.js";
import { type Span, spanOf } from "./queue-keys.js";

/** A `StoredStep`, with the revision and the size of its key's value. */
export interface LoadedStep extends StoredStep {
  readonly revision: number;
  readonly bytes: number;
}

export interface EndedChild extends ChildResult {
  readonly revision: number;
  /** Whether the child had failed its parent under 0.4.0, which leaves no entry to say so. */
  readonly isRetried: boolean;
}

/** The children of one step, by their index. */
export interface Children {
  readonly open: Map<number, OpenChild>;
  readonly ended: Map<number, EndedChild>;
}

export interface LoadedJournal {
  /** Both by `KIND/NAME`. */
  readonly steps: Map<string, LoadedStep>;
  readonly entries: Map<string, JournalEntry>;
  /** By the name of the step. */
  children: Map<string, Children>;
  readonly messages: LoadedStep[];
  cancellation: LoadedStep | undefined;
  hasOutput?: true;
}

/** Reads what earlier runs of a job have stored, and what has been sent to it. */
export async function readJournal(store: QueueReader, job: StoredJob): Promise<LoadedJournal> {
  const journal: LoadedJournal = {
    steps: new Map(),
    entries: new Map(),
    children: new Map(),
    messages: [],
    cancellation: undefined,
  };
  if (job.record.version !== EXTENDED) return journal;
  const { keys } = store;
  const span = {
    prefix: keys.steps(job.id),
    start: keys.outputSources(job.id),
    end: spanOf(keys.step(job.id)).end,
  };
  let hasChildren = false;
  await forEach(store, span, (path, record) => {
    const key = path.slice(path.indexOf("/") + 1);
    if (path === "cancel") journal.cancellation = loadedStep(record);
    else if (path.startsWith("log/")) journal.entries.set(key, entryOf(key, parse(record.value)));
    else if (path.startsWith("mail/")) journal.messages.push(loadedStep(record));
    else if (path.startsWith("_")) journal.hasOutput = true;
    else {
      const step = loadedStep(record);
      journal.steps.set(key, step);
      if ("order" in step) journal.entries.set(key, entryOf(key, step));
      hasChildren ||= key.startsWith("children/");
    }
  });
  if (hasChildren) journal.children = await readChildren(store, job);
  return journal;
}

export function loadedStep({ value, modRevision: revision }: KeyRecord): LoadedStep {
  return Object.assign(parse<StoredStep>(value), { revision, bytes: value.length });
}

/** Reads the messages of a job, starting with the index `from`. */
export async function readMessages(
  store: QueueReader,
  id: string,
  from: number,
): Promise<LoadedStep[]> {
  const { keys } = store;
  const messages: LoadedStep[] = [];
  const span = { start: keys.message(id, from), end: spanOf(keys.message(id)).end };
  await forEach(store, span, (_, record) => messages.push(loadedStep(record)));
  return messages;
}

/** Reads the children of all steps of a job, or of one. */
export async function readChildren(
  store: QueueReader,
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
    await forEach(store, spanOf(keys.children(brood, only)), (key, { value }) => {
      const child = parse<OpenChild>(value);
      if (child.hasEnded) return;
      const { children, index } = placeOf(key);
      children.open.set(index, child);
    });
  }
  await forEach(store, spanOf(keys.results(id, only)), (key, { value, modRevision: revision }) => {
    const { step, children, index } = placeOf(key);
    const result = parse<ChildResult>(value);
    const isRetried = step === failedStep && result.brood !== brood;
    children.open.delete(index);
    children.ended.set(index, Object.assign(result, { revision, isRetried }));
  });
  return all;
}

/** Returns the name in `LENGTH+NAME/INDEX`. */
function stepIn(key: string): string {
  const end = key.lastIndexOf("/");
  return key.slice(end - numberAt(key, 0), end);
}

/** Visits the keys of a span, without their prefix, which is `start` by default. */
export async function forEach(
  store: QueueReader,
  { start, end, prefix = start }: Span & { readonly prefix?: string },
  visit: (key: string, record: KeyRecord) => void,
): Promise<void> {
  for await (const { entries } of store.client.pages(
    { start, end },
    { consistency: "linearizable" },
  ))
    for (const record of entries) visit(textOf(record.key).slice(prefix.length), record);
}
