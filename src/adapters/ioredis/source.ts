import type { EngineClient } from "../../client/api/engine-client.ts";
import { gateOf, isPromised } from "../../coordination/promised/start-gate.ts";
import { Databases } from "./store/databases.ts";

/** Where the connections of one class get their databases, which may not exist yet (rule: early-calls). */
export class Source {
  readonly #client: EngineClient | PromiseLike<EngineClient>;
  readonly #prefix: string;
  #databases: Databases | undefined;

  constructor(client: EngineClient | PromiseLike<EngineClient>, prefix: string) {
    this.#client = client;
    this.#prefix = prefix;
    // Adapters claim their prefixes in the order of their creation. Calls report a failed start.
    this.whenOpen(ignore, ignore);
  }

  /** Calls one of the two functions, at once if the client exists or its promise has rejected. */
  whenOpen(onOpen: (databases: Databases) => void, onFailure: (error: unknown) => void): void {
    const open = (client: EngineClient): void => {
      this.#databases ??= new Databases(client, this.#prefix);
      onOpen(this.#databases);
    };
    if (!isPromised(this.#client)) return open(this.#client);
    try {
      gateOf(this.#client).enqueue(open, onFailure);
    } catch (error) {
      onFailure(error);
    }
  }
}

function ignore(): undefined {
  return undefined;
}
