import type { EngineClient } from "@d-engine/client";
import { WriteLoad } from "../failover/write-load.js";
import { demand } from "./scenario.js";

/** Writers that go on until the scenario ends, however it does. */
export class LoadOnDisks implements AsyncDisposable {
  readonly #load: WriteLoad;

  constructor(client: EngineClient, thinkMs: number) {
    this.#load = new WriteLoad("load", client, thinkMs);
  }

  /** How many writes were acknowledged. */
  get count(): number {
    return this.#load.acknowledged.count;
  }

  start(writers: number): void {
    this.#load.start(writers);
  }

  /** Ends the writing; rejects when something that was acknowledged is missing. */
  async verify(): Promise<void> {
    await this.#load.stop();
    const lost = await this.#load.findLost();
    demand(lost.length === 0, () => `acknowledged and lost: ${lost.join("; ")}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#load.stop();
    await this.#load.close();
  }
}
