import type { EventVisitor, KvEvent } from "../../../../store/kv/history/kv-event.ts";
import type { RevisionEvents } from "../../../../store/kv/history/revision-events.ts";
import type { KvRecord } from "../../../../store/kv/records/record.ts";
import type { WatchSource } from "../watch-source.ts";

/** A change to one key. An `undefined` value deletes the key. */
export type Change = readonly [key: string, value: string | undefined];

/** A minimal store with history: a list of events that can be compacted. */
export class EventLog implements WatchSource {
  revision = 0;
  oldestEventRevision = 1;
  onEvents: ((events: RevisionEvents) => void) | undefined;
  onCompacted: (() => void) | undefined;
  onReplaced: (() => void) | undefined;
  /** All events, including compacted ones. */
  readonly all: KvEvent[] = [];
  visited = 0;
  fileHolds = 0;
  readonly #records = new Map<string, KvRecord>();

  change(...changes: readonly Change[]): readonly KvEvent[] {
    const events = this.#append(changes);
    if (events.length > 0) this.onEvents?.(eventsOfRevision(this.revision, events));
    return events;
  }

  put(key: string, value = ""): void {
    this.change([key, value]);
  }

  delete(key: string): void {
    this.change([key, undefined]);
  }

  compact(revision: number): void {
    this.oldestEventRevision = revision;
    this.onCompacted?.();
  }

  holdFiles(): () => void {
    this.fileHolds += 1;
    return () => {
      this.fileHolds -= 1;
    };
  }

  /**
   * Installs a fake snapshot that also includes `commands`, with history from revision `oldest` on.
   */
  install(commands: readonly (readonly Change[])[], oldest = this.oldestEventRevision): void {
    for (const changes of commands) this.#append(changes);
    this.oldestEventRevision = oldest;
    this.onReplaced?.();
  }

  events(from: number, to: number | undefined, visit: EventVisitor): void {
    for (const event of this.all) {
      if (event.revision < Math.max(from, this.oldestEventRevision)) continue;
      if (to !== undefined && event.revision >= to) return;
      this.visited += 1;
      if (!visit(event)) return;
    }
  }

  #append(changes: readonly Change[]): readonly KvEvent[] {
    const revision = this.revision + 1;
    const events = changes.flatMap(([key, value]) => {
      const previous = this.#records.get(key);
      if (value === undefined && previous === undefined) return [];
      const record = value === undefined ? undefined : recordOf(value, revision, previous);
      if (record === undefined) this.#records.delete(key);
      else this.#records.set(key, record);
      return [{ revision, key, record, previous }];
    });
    if (events.length > 0) this.revision = revision;
    this.all.push(...events);
    return events;
  }
}

function eventsOfRevision(revision: number, events: readonly KvEvent[]): RevisionEvents {
  return {
    revision,
    length: events.length,
    key: (at) => events[at]!.key,
    event: (at) => events[at]!,
    valueBytes: (at) => lengthOf(events[at]!.record) + lengthOf(events[at]!.previous),
    [Symbol.iterator]: () => events[Symbol.iterator](),
  };
}

function lengthOf(record: KvRecord | undefined): number {
  return record === undefined ? 0 : record.to - record.from;
}

function recordOf(value: string, revision: number, previous: KvRecord | undefined): KvRecord {
  const bytes = new TextEncoder().encode(value);
  return {
    memory: bytes.buffer,
    from: bytes.byteOffset,
    to: bytes.byteOffset + bytes.length,
    createRevision: previous?.createRevision ?? revision,
    modRevision: revision,
    version: (previous?.version ?? 0) + 1,
    lease: 0,
  };
}
