import type { Bytes, ClientSession, SessionOptions } from "@d-engine/client";
import {
  EncodingClient,
  type KvWriteOutcome,
  openSession,
  systemClock,
} from "@d-engine/client/internal";
import type { KvQuery, KvQueryResult } from "@d-engine/codec";
import type { ClientStore } from "./store.js";

const encoder = new TextEncoder();

/**
 * Lets recipes such as `queue` run on a store, with the rights of the store's caller. It can read,
 * write and open sessions. The store decides the consistency and the timeout of every call.
 */
export class StoreClient extends EncodingClient {
  protected readonly clock = systemClock;
  readonly #store: ClientStore;
  readonly #opened: ClientSession[] = [];

  constructor(store: ClientStore) {
    super();
    this.#store = store;
  }

  async write<T>(command: Uint8Array, finish: (outcome: KvWriteOutcome) => T): Promise<T> {
    return finish(await this.#store.carry(command));
  }

  query(query: KvQuery): Promise<KvQueryResult> {
    return this.#store.query(query);
  }

  async getMulti(keys: readonly Bytes[]): Promise<(Uint8Array | undefined)[]> {
    const encoded = keys.map((key) => (typeof key === "string" ? encoder.encode(key) : key));
    return [...(await this.#store.getMulti(encoded))];
  }

  async openSession(options?: SessionOptions): Promise<ClientSession> {
    const { clock, sessions } = this;
    const session = await openSession({ client: this, clock, sessions }, options);
    this.#opened.push(session);
    return session;
  }

  async close(): Promise<void> {
    await Promise.all(this.#opened.splice(0).map((session) => session.close()));
    this.endLeases();
  }

  scanPrefix = unsupported;
  watch = unsupported;
  watchMembership = unsupported;
  listMembers = unsupported;
  getLeaderId = unsupported;
}

function unsupported(): never {
  throw new Error("the console's client can only read keys and ranges, and write");
}
