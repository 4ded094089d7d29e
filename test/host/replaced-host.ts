import type { EngineClient } from "../../src/client/index.ts";
import { HostElection } from "../../src/host/shared/host-election.ts";
import { EmbeddedEngine } from "../../src/index.ts";

/** A guest whose host is replaced after every `callsMax` calls. */
export class ReplacedHost implements AsyncDisposable {
  readonly #directory: string;
  readonly #callsMax: number;
  #host: Promise<EmbeddedEngine>;
  #place: HostElection | undefined;
  #calls = 0;
  replacements = 0;

  constructor(directory: string, callsMax: number) {
    this.#directory = directory;
    this.#callsMax = callsMax;
    this.#host = EmbeddedEngine.start(directory);
  }

  async client(): Promise<EngineClient> {
    await this.#host;
    this.#place ??= await HostElection.open({ dataDir: this.#directory, mayHost: false });
    return new Proxy(this.#place.client(), {
      get: (client, name) => {
        const value: unknown = Reflect.get(client, name, client);
        if (typeof value !== "function") return value;
        return (...given: unknown[]) => {
          this.#count();
          return value.apply(client, given);
        };
      },
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#place?.close();
    await (await this.#host).close();
  }

  #count(): void {
    this.#calls += 1;
    if (this.#calls % this.#callsMax > 0) return;
    this.replacements += 1;
    this.#host = this.#host.then(async (host) => {
      await host.close();
      return await EmbeddedEngine.start(this.#directory);
    });
  }
}
