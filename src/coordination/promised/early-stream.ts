import { EngineError } from "../../base/errors.ts";
import { checkNoOptions } from "../../client/api/arguments/no-options.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import type { ClientGate } from "./start-gate.ts";

type Stream<Item> = AsyncIterableIterator<Item, undefined> & { ready?(): Promise<unknown> };

const done = { done: true, value: undefined } as const;

/**
 * A stream that was requested before its client exists. It opens in its turn, so it sees the writes of
 * later calls.
 */
export class EarlyStream<Item> implements AsyncIterableIterator<Item, undefined> {
  readonly #closing = new AbortController();
  /** Never rejects. */
  readonly #opening: Promise<void>;
  #stream: Stream<Item> | undefined;
  #error: unknown;

  constructor(
    gate: ClientGate,
    given: AbortSignal | undefined,
    open: (client: CoordinationClient) => Stream<Item>,
  ) {
    const signal = AbortSignal.any([this.#closing.signal, ...(given ? [given] : [])]);
    this.#opening = gate
      .call({ signal }, (client) => {
        this.#stream = open(client);
      })
      .catch((error: unknown) => {
        this.#error = error;
      });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async ready(...extra: []): Promise<unknown> {
    checkNoOptions("ready", extra);
    await this.#opening;
    if (this.#stream === undefined) throw this.#error;
    return await this.#stream.ready?.();
  }

  async next(): Promise<IteratorResult<Item, undefined>> {
    if (this.#stream === undefined) await this.#opening;
    if (this.#stream !== undefined) return await this.#stream.next();
    if (this.#closing.signal.aborted) return done;
    this.#closing.abort();
    throw this.#error;
  }

  async return(): Promise<IteratorResult<Item, undefined>> {
    this.#closing.abort(new EngineError("CLOSED", "the stream was closed"));
    return (await this.#stream?.return?.()) ?? done;
  }
}
