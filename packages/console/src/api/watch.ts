import { spanOf } from "@d-engine/client/internal";
import { stringToKey } from "@d-engine/codec";
import { type RealTimer, realTime } from "@d-engine/core";
import type { KvEvent } from "@d-engine/kv";
import type { LocalWatch } from "@d-engine/server";
import type { ChangeEntry, ChangesEvent } from "../api-types.js";
import type { EventStream } from "../http/event-stream.js";
import type { Fields } from "../http/read-json.js";
import { refusalOf } from "../http/refusal.js";
import type { CallContext } from "./call.js";
import { entryOfRecord } from "./entries.js";
import { base64, bytesOf, integerOf } from "./fields.js";

/** Updates the page no faster than people can read, showing only the newest changes. */
const flushEveryMs = 250;
const changesShown = 50;
/** Bytes of events to take per event-loop iteration. */
const sliceBytes = 256 * 1024;

/** Watches the keys with `prefix` for changes after `revision`, with the caller's permissions. */
export function watchKeys(
  fields: Fields,
  { started, caller }: CallContext,
): (stream: EventStream) => void {
  const prefix = spanOf({ prefix: bytesOf(fields, "prefix") });
  const revision = integerOf(fields, "revision", { min: 0, max: Number.MAX_SAFE_INTEGER - 1 });
  const watch = started.node.watch({ ...prefix, startRevision: revision + 1 }, { caller });
  return (stream) => new WatchedKeys(watch, stream);
}

class WatchedKeys {
  readonly #watch: LocalWatch;
  readonly #stream: EventStream;
  readonly #timer: RealTimer;
  #events: KvEvent[] = [];
  #skipped = 0;
  #revision: number;
  #readScheduled = false;

  constructor(watch: LocalWatch, stream: EventStream) {
    this.#watch = watch;
    this.#stream = stream;
    this.#revision = watch.revision;
    this.#timer = realTime.setInterval(() => this.#flush(), flushEveryMs).unref();
    watch.onReadable = () => this.#read();
    stream.over.addEventListener("abort", () => this.#end(), { once: true });
    this.#read();
  }

  /** Drains the watch, one slice per event-loop iteration, before its buffer can overflow. */
  #read(): void {
    if (this.#readScheduled) return;
    try {
      const message = this.#watch.take(sliceBytes);
      if (message === undefined) return;
      this.#revision = message.revision;
      if (message.kind === "events") this.#keep(message.events);
      this.#readScheduled = true;
      realTime.setImmediate(() => {
        this.#readScheduled = false;
        if (!this.#stream.over.aborted) this.#read();
      });
    } catch (error) {
      this.#flush();
      // A watch only ever fails with an `EngineError`.
      this.#stream.send("end", refusalOf(error)?.body ?? { message: String(error) });
      this.#stream.close();
    }
  }

  #keep(events: readonly KvEvent[]): void {
    this.#events.push(...events.slice(-changesShown));
    this.#skipped += Math.max(0, events.length - changesShown);
    const tooMany = this.#events.length - changesShown;
    if (tooMany <= 0) return;
    this.#events.splice(0, tooMany);
    this.#skipped += tooMany;
  }

  #flush(): void {
    if (this.#events.length === 0 || !this.#stream.isReady) return;
    const changes = this.#events.map(changeOf);
    const event: ChangesEvent = { changes, skipped: this.#skipped, revision: this.#revision };
    this.#events = [];
    this.#skipped = 0;
    this.#stream.send("changes", event);
  }

  #end(): void {
    realTime.clearInterval(this.#timer);
    this.#watch.close();
  }
}

function changeOf({ revision, key, record }: KvEvent): ChangeEntry {
  const bytes = stringToKey(key);
  const entry = record === undefined ? null : entryOfRecord(bytes, record);
  return { kind: entry === null ? "delete" : "put", revision, key: base64(bytes), entry };
}
