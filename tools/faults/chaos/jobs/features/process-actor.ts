import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { SharedEngine } from "d-engine";
import type * as Coordination from "d-engine/coordination";
import type { ParticipantSetup } from "../participant-process.ts";
import { Actor } from "./actor.ts";
import { type IsolatedSetup, processSite, SETUP_VARIABLE } from "./process-site.ts";

/** The actor of a real process. */
export class ProcessActor extends Actor {
  readonly #engine: SharedEngine;

  constructor(
    engine: SharedEngine,
    { build, folder }: ParticipantSetup,
    load: (specifier: string) => unknown,
  ) {
    const setup = { build, folder, worker: process.pid };
    super({
      client: engine.client(),
      site: processSite(setup),
      transact: (load("d-engine/coordination") as typeof Coordination).transact,
      handlerFile(queue) {
        process.env[SETUP_VARIABLE] = JSON.stringify({ ...setup, queue } satisfies IsolatedSetup);
        return pathToFileURL(join(import.meta.dirname, "handler-main.ts"));
      },
    });
    this.#engine = engine;
  }

  /** Shuts down as a deploy would, apart from the exit. */
  async shutDown(timeoutMs: number): Promise<void> {
    await this.closeWorkers(timeoutMs);
    await this.#engine.close();
  }
}
