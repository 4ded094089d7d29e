import { textOf } from "../../base/text.ts";
import type { KeyRecord } from "../../client/api/watch-types.ts";
import { numberAt } from "../core/sortable.ts";
import type { QueueReader } from "./draft.ts";
import type { ChildResult, OpenChild } from "./family.ts";
import { EXTENDED, parse, type StoredJob } from "./job-record.ts";
import {
  entryOf,
  GUARD_KEY,
  type JournalEntry,
  type StoredStep,
  type UndoEntry,
} from "./journal-entry.ts";
import { type Span, spanOf } from "./queue-keys.ts";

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

export interface LoadedUndo extends UndoEntry {
  /** Set once the undo has succeeded. */
  done?: LoadedStep & { readonly failures?: number };
}

/** Visits the keys of a span, without their prefix, which is `start` by default. */
export type SpanReader = (
  store: QueueReader,
  span: Span & { readonly prefix?: string },
  visit: (key: string, record: Pick<KeyRecord, "value" | "modRevision">) => void,
) => Promise<void>;

export interface LoadedJournal {
  /** Both by `KIND/NAME`. */
  readonly steps: Map<string, LoadedStep>;
  readonly entries: Map<string, JournalEntry>;
  /** By the name of the step. */
  children: Map<string, Children>;
  readonly messages: LoadedStep[];
  cancellation: LoadedStep | undefined;
  /** By the name of the step. */
  readonly undos: Map<string, LoadedUndo>;
  guard: string | undefined;
  hasOutput?: true;
}

/** Reads what earlier runs of a job have stored, and what has been sent to it. */
export async function readJournal(
  store: QueueReader,
  job: StoredJob,
  read = forEach,
): Promise<LoadedJournal> {
  const journal: LoadedJournal = {
    steps: new Map(),
    entries: new Map(),
    children: new Map(),
    messages: [],
    cancellation: undefined,
    undos: new Map(),
    guard: undefined,
  };
  if (job.record.version !== EXTENDED) return journal;
  const { keys } = store;
  const span = {
    prefix: keys.steps(job.id),
    start: keys.outputSources(job.id),
    end: spanOf(keys.step(job.id)).end,
  };
  let hasChildren = false;
  await read(store, span, (path, record) => {
    const key = nameIn(path);
    if (path === "cancel") journal.cancellation = loadedStep(record);
    else if (path === `log/${GUARD_KEY}`) journal.guard = parse(record.value);
    else if (path.startsWith("log/undo/")) journal.undos.set(nameIn(key), parse(record.value));
    else if (path.startsWith("own/undo/"))
      journal.undos.get(nameIn(key))!.done = loadedStep(record);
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
  if (hasChildren) journal.children = await readChildren(store, job, undefined, read);
  return journal;
}

function nameIn(key: string): string {
  return key.slice(key.indexOf("/") + 1);
}

/** Returns the undos of a job in the order in which they run, with the names of their steps. */
export function undosInOrder({ undos }: LoadedJournal): [name: string, undo: LoadedUndo][] {
  return [...undos].sort(([, a], [, b]) => b.after - a.after || b.index - a.index);
}

export function loadedStep({
  value,
  modRevision: revision,
}: Pick<KeyRecord, "value" | "modRevision">): LoadedStep {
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
  { id, record: { brood: familyId, failedStep } }: StoredJob,
  only?: string,
  read = forEach,
): Promise<Map<string, Children>> {
  const { keys } = store;
  const all = new Map<string, Children>();
  const placeOf = (key: string) => {
    const step = only ?? stepIn(key);
    if (!all.has(step)) all.set(step, { open: new Map(), ended: new Map() });
    return { step, children: all.get(step)!, index: numberAt(key, key.lastIndexOf("/") + 1) };
  };
  // A child moves from the first range to the second, so this order misses none.
  if (familyId !== undefined) {
    await read(store, spanOf(keys.children(familyId, only)), (key, { value }) => {
      const child = parse<OpenChild>(value);
      if (child.hasEnded) return;
      const { children, index } = placeOf(key);
      children.open.set(index, child);
    });
  }
  await read(store, spanOf(keys.results(id, only)), (key, { value, modRevision: revision }) => {
    const { step, children, index } = placeOf(key);
    const result = parse<ChildResult>(value);
    const isRetried = step === failedStep && result.brood !== familyId;
    children.open.delete(index);
    children.ended.set(index, Object.assign(result, { revision, isRetried }));
  });
  return all;
}

/** Returns those of a parent's steps that have unfinished children. */
export async function stepsWithOpenChildren(
  store: QueueReader,
  familyId: string,
  steps: readonly string[],
): Promise<Set<string>> {
  const { keys } = store;
  const found = new Set<string>();
  if (steps.length === 0) return found;
  const prefix = keys.children(familyId);
  const end = keys.endedChild(familyId, "");
  const limit = steps.length;
  // One read covers many calls of `child`, and each further one skips the rest of a large step.
  for (let start = prefix, more = true; more;) {
    const page = await store.read({ start, end }, { keysOnly: true, limit });
    let last = "";
    for (const { key } of page.entries) {
      last = stepIn(textOf(key).slice(prefix.length));
      found.add(last);
    }
    start = spanOf(keys.children(familyId, last)).end;
    more = page.more && steps.some((step) => !found.has(step));
  }
  return new Set(steps.filter((step) => found.has(step)));
}

/** Returns the name in `LENGTH+NAME/INDEX`. */
function stepIn(key: string): string {
  const end = key.lastIndexOf("/");
  return key.slice(end - numberAt(key, 0), end);
}

export const forEach: SpanReader = async (store, { start, end, prefix = start }, visit) => {
  const pages = store.client.pages({ start, end }, { consistency: "linearizable" });
  for await (const { entries } of pages)
    for (const record of entries) visit(textOf(record.key).slice(prefix.length), record);
};
