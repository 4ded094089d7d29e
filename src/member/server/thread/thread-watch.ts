import { isEngineError } from "../../../base/errors.ts";
import { hasOptions, rejectOptions } from "../../../client/api/arguments/no-options.ts";
import { type KeySelection, spanOf } from "../../../client/api/key-selection.ts";
import { SingleReader, type StreamOwner } from "../../../client/api/single-reader.ts";
import { traced } from "../../../client/api/traced.ts";
import {
  neverBegan,
  type Watch,
  type WatchBatch,
  type WatchOptions,
} from "../../../client/api/watch-types.ts";
import type { ThreadLink } from "./thread-link.ts";
import type { ThreadResults } from "./thread-messages.ts";

/** A watch on an engine in another thread. Each `next` fetches one batch; nothing is buffered. */
export class ThreadWatch extends SingleReader<WatchBatch> implements Watch {
  readonly #link: ThreadLink;
  readonly #id: number;
  readonly #signal: AbortSignal | undefined;
  readonly #begun: Promise<number>;
  #revision: number;
  /** Set by the engine's response, or by a call of `ready`, which then waits for that response. */
  #hasBegun = false;
  /** The error that `ready` throws, if the watch ended before it began. */
  #refusal: unknown;
  #isFetching = false;
  #fetched: WatchBatch | undefined;

  /** @throws EngineError `INVALID_REQUEST` if the selection is invalid */
  constructor(link: ThreadLink, selection: KeySelection, given: WatchOptions, owner: StreamOwner) {
    const { signal, ...options } = given;
    super("watch", signal, owner);
    spanOf(selection);
    this.#link = link;
    this.#signal = signal;
    this.#revision = (options.fromRevision ?? 1) - 1;
    this.#id = link.addWatch((revision) => {
      this.#revision = revision;
    });
    this.#begun = link.call({ kind: "watch", watch: this.#id, selection, options });
    this.#begun.then((revision) => {
      this.#hasBegun = true;
      this.#revision = Math.max(this.#revision, revision);
    }, this.#onError);
    this.open();
  }

  get revision(): number {
    return this.#revision;
  }

  ready(...extra: []): Promise<number> {
    if (hasOptions(extra)) return rejectOptions("ready", extra);
    this.#hasBegun = true;
    const begun = this.#refusal === undefined ? this.#begun : Promise.reject(this.#refusal);
    return traced(begun, { signal: this.#signal });
  }

  protected take(): IteratorYieldResult<WatchBatch> | undefined {
    const batch = this.#fetched;
    this.#fetched = undefined;
    if (batch !== undefined) return { done: false, value: batch };
    if (this.#isFetching || this.isOver) return undefined;
    this.#isFetching = true;
    this.#link.call({ kind: "next", watch: this.#id }).then(this.#onFetched, this.#onError);
    return undefined;
  }

  protected release(error: unknown): void {
    if (!this.#hasBegun) this.#refusal = neverBegan(error);
    this.#link.removeWatch(this.#id);
  }

  readonly #onFetched = ({ batch, revision }: ThreadResults["next"]): void => {
    this.#isFetching = false;
    if (batch === undefined) this.end(undefined);
    if (this.isOver) return;
    this.#revision = revision;
    this.#fetched = batch;
    this.wake();
  };

  /** Closing the engine ends the watch without an error. A failure of the engine has a cause. */
  readonly #onError = (error: unknown): void => {
    this.end(isEngineError(error, "CLOSED") && error.cause === undefined ? undefined : error);
  };
}
