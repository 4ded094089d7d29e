import type { EngineClient } from "d-engine/client";
import { WriteLoad } from "../failover/write-load.js";
import { demand } from "./scenario.js";

/** A write load that stops when the scenario ends, even on failure. */
export class LoadOnDisks implements AsyncDisposable {
  readonly #load: WriteLoad;

  constructor(client: EngineClient, thinkMs: number) {
    this.#load = new WriteLoad("load", client, thinkMs);
  }

  /** The number of acknowledged writes. */
  get count(): number {
    return this.#load.acknowledged.count;
  }

  start(writers: number): void {
    this.#load.start(writers);
  }

  /** Stops writing, and rejects if an acknowledged write is missing. */
  async verify(): Promise<void> {
    await this.#load.stop();
    const lost = await this.#load.findLost();
    demand(lost.length === 0, () => `acknowledged writes were lost: ${lost.join("; ")}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#load.stop();
    await this.#load.close();
  }
}
