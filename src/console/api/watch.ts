import { realTime } from "../../base/timing/real-time.ts";
import { stringToKey } from "../../wire/codec/key-string.ts";
import type { ChangeEntry, ChangesEvent } from "../api-types.ts";
import type { EventStream } from "../http/event-stream.ts";
import type { Fields } from "../http/read-json.ts";
import { refusalOf } from "../http/refusal.ts";
import { isInternal, surroundsInternal } from "../store/internal-keys.ts";
import type { Change, ChangeSink } from "../store/store.ts";
import type { StoreContext } from "./call.ts";
import { entryOf } from "./entries.ts";
import { bytesOf, flagOf, integerOf } from "./fields.ts";

/** Updates the page no faster than people can read, showing only the newest changes. */
const flushEveryMs = 250;
const changesShown = 50;

/** Watches the keys that `listKeys` lists for changes after `revision`. */
export function watchKeys(fields: Fields, { store }: StoreContext): (stream: EventStream) => void {
  const prefix = bytesOf(fields, "prefix");
  const revision = integerOf(fields, "revision", { min: 0, max: Number.MAX_SAFE_INTEGER - 1 });
  const hides = flagOf(fields, "hideInternal") && surroundsInternal(prefix);
  const deliver = store.watch(prefix, revision + 1);
  return (stream) => deliver(new WatchedKeys(stream, hides));
}

class WatchedKeys implements ChangeSink {
  readonly over: AbortSignal;
  readonly #stream: EventStream;
  readonly #hidesInternal: boolean;
  #changes: Change[] = [];
  #skipped = 0;
  #revision = 0;

  constructor(stream: EventStream, hidesInternal: boolean) {
    this.over = stream.over;
    this.#stream = stream;
    this.#hidesInternal = hidesInternal;
    const timer = realTime.setInterval(() => this.#flush(), flushEveryMs).unref();
    this.over.addEventListener("abort", () => realTime.clearInterval(timer), { once: true });
  }

  add(revision: number, changes: readonly Change[]): void {
    const shown = this.#hidesInternal ? changes.filter(({ key }) => !isInternal(key)) : changes;
    this.#revision = revision;
    this.#skipped += Math.max(0, this.#changes.length + shown.length - changesShown);
    this.#changes = this.#changes.concat(shown).slice(-changesShown);
  }

  fail(error: unknown): void {
    this.#flush();
    // A watch only ever fails with an `EngineError`.
    this.#stream.send("end", refusalOf(error)?.body ?? { message: String(error) });
    this.#stream.close();
  }

  #flush(): void {
    if (this.#changes.length === 0 || !this.#stream.isReady) return;
    const changes = this.#changes.map(changeEntry);
    const event: ChangesEvent = { changes, skipped: this.#skipped, revision: this.#revision };
    this.#changes = [];
    this.#skipped = 0;
    this.#stream.send("changes", event);
  }
}

function changeEntry(change: Change): ChangeEntry {
  const pair = change.pair();
  return {
    kind: pair === undefined ? "delete" : "put",
    revision: change.revision,
    key: stringToKey(change.key).toBase64(),
    entry: pair === undefined ? null : entryOf(pair),
  };
}
