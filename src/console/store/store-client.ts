import type { ClientSession } from "../../client/api/sessions/client-session.ts";
import { PrimaryClient } from "../../client/api/sessions/primary-client.ts";
import type { SessionOptions } from "../../client/api/sessions/session-options.ts";
import { systemClock } from "../../client/api/system-clock.ts";
import type { ClientStore } from "./store.ts";

/**
 * Lets recipes such as `queue` run on a store, with the rights of the store's caller. It can read,
 * write and open sessions. The store decides the consistency and the timeout of every call.
 */
export class StoreClient extends PrimaryClient {
  readonly #opened: ClientSession[] = [];

  constructor(store: ClientStore) {
    super({
      clock: systemClock,
      write: (command, finish) => store.carry(command).then(finish),
      read: async (keys) => [...(await store.getMulti(keys))],
      query: (query) => store.query(query),
      scan: unsupported,
      watch: unsupported,
      members: unsupported,
      leaderId: unsupported,
      membership: unsupported,
      close: async () => undefined,
    });
  }

  override async openSession(options?: SessionOptions): Promise<ClientSession> {
    const session = await super.openSession(options);
    this.#opened.push(session);
    return session;
  }

  override async close(): Promise<void> {
    await Promise.all(this.#opened.splice(0).map((session) => session.close()));
    await super.close();
  }
}

function unsupported(): never {
  throw new Error("the console's client can only read keys and ranges, and write");
}
