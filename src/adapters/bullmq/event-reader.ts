import { once } from "node:events";
import { EngineError, isEngineError } from "../../base/errors.ts";
import { textOf } from "../../base/text.ts";
import { sleep } from "../../base/timing/sleep.ts";
import type { KeyRecord, Watch } from "../../client/api/watch-types.ts";
import { isPassing } from "../../coordination/internal/passing-errors.ts";
import { scopeOf } from "../../coordination/recipe-ports.ts";
import { connectionClosed } from "./errors.ts";
import type { EventFields } from "./events.ts";
import type { QueueKeys } from "./queue-keys.ts";
import type { Batcher } from "./store/batcher.ts";

/** An event with its id, `REVISION-INDEX`. */
export type StreamEntry = [id: string, fields: string[]];

interface Position {
  readonly revision: number;
  readonly index: number;
}

const pageKeys = 1_000;
const rewatchDelayMs = 100;
const afterAll = Number.POSITIVE_INFINITY;

/** Follows the events of a queue with a watch, and catches up from the stored ones. */
export class EventReader {
  readonly #store: Batcher;
  readonly #queue: QueueKeys;
  readonly #closing = new AbortController();
  #start: Promise<number> | undefined;
  #watch: Watch | undefined;
  /** The id that the next call must pass in order to continue, and the position it stands for. */
  #cursor: { readonly id: string; readonly position: Position } | undefined;

  constructor(store: Batcher, queue: QueueKeys) {
    this.#store = store;
    this.#queue = queue;
  }

  /** Fixes the revision that the id `$` stands for. */
  start(): Promise<number> {
    const read = async () => {
      const options = { countOnly: true, consistency: "linearizable" } as const;
      if (this.#store.ready !== undefined) await this.#store.ready;
      return await this.#store.client.range(this.#queue.meta, options);
    };
    this.#start ??= read().then(
      ({ revision }) => revision,
      (error: unknown) => {
        this.#start = undefined;
        throw error;
      },
    );
    return this.#start;
  }

  /** Waits for events after `id`. Resolves to none if the caller should ask again. */
  async read(id: string): Promise<StreamEntry[]> {
    const { signal } = this.#closing;
    try {
      signal.throwIfAborted();
      if (this.#cursor?.id !== id) {
        await this.#unwatch();
        this.#cursor = { id, position: await this.#positionOf(id) };
      }
      const { position } = this.#cursor;
      const records = await (this.#watch ? this.#next(this.#watch) : this.#catchUp(position));
      const entries = entriesAfter(position, records);
      const last = entries.at(-1)?.[0];
      if (last !== undefined) this.#cursor = { id: last, position: parseId(last) };
      return entries;
    } catch (error) {
      const hadWatch = await this.#unwatch();
      // The application may close its engine first. The listener then waits to be closed too.
      if (!signal.aborted && this.#isEngineClosed(error)) await once(signal, "abort");
      if (signal.aborted) throw connectionClosed();
      if (!hadWatch || !(isPassing(error) || isEngineError(error, "COMPACTED"))) throw error;
      await sleep(this.#store.clock, rewatchDelayMs);
      return [];
    }
  }

  close(): void {
    this.#closing.abort();
  }

  #isEngineClosed(error: unknown): boolean {
    if (!isEngineError(error, "CLOSED") || this.#store.ready !== undefined) return false;
    return scopeOf(this.#store.client)?.stopReason !== undefined;
  }

  async #positionOf(id: string): Promise<Position> {
    const now = { revision: await this.start(), index: afterAll };
    if (id === "$") return now;
    const position = parseId(id);
    // An id from Redis holds a time, which is far beyond any revision.
    return position.revision > now.revision ? now : position;
  }

  async #catchUp({ revision: from }: Position): Promise<KeyRecord[]> {
    const { client } = this.#store;
    const { signal } = this.#closing;
    const keys = { prefix: this.#queue.events };
    const options = { limit: pageKeys, minModRevision: from, signal };
    const records: KeyRecord[] = [];
    let revision = from;
    for await (const page of client.pages(keys, { ...options, consistency: "linearizable" })) {
      records.push(...page.entries);
      revision = page.revision;
    }
    this.#watch = client.watch(keys, { fromRevision: revision + 1, only: "put", signal });
    return records;
  }

  async #next(watch: Watch): Promise<KeyRecord[]> {
    // A waiting listener keeps its process alive, as its connection to Redis would.
    const keepAlive = this.#store.clock.keepProcess?.();
    try {
      const { value } = await watch.next();
      if (value === undefined) throw new EngineError("CLOSED", "the client was closed");
      return value.events.flatMap((event) => (event.kind === "put" ? [event.record] : []));
    } finally {
      keepAlive?.cancel();
    }
  }

  async #unwatch(): Promise<boolean> {
    const watch = this.#watch;
    this.#watch = undefined;
    await watch?.return?.();
    return watch !== undefined;
  }
}

function parseId(id: string): Position {
  const [, revision, index = "0"] = /^(\d+)(?:-(\d+))?$/.exec(id) ?? [];
  if (revision !== undefined) return { revision: Number(revision), index: Number(index) };
  throw new EngineError("INVALID_REQUEST", `lastEventId must be the id of an event, got ${id}`);
}

/** Events are ordered by revision, and then by key. */
function entriesAfter(position: Position, records: KeyRecord[]): StreamEntry[] {
  records.sort((a, b) => a.modRevision - b.modRevision || Buffer.compare(a.key, b.key));
  const entries: StreamEntry[] = [];
  let revision = 0;
  let index = 0;
  for (const { modRevision, value } of records) {
    if (modRevision !== revision) [revision, index] = [modRevision, 0];
    for (const fields of JSON.parse(textOf(value)) as EventFields[]) {
      const isNew = revision > position.revision || index > position.index;
      if (isNew) entries.push([`${revision}-${index}`, [...fields]]);
      index += 1;
    }
  }
  return entries;
}
