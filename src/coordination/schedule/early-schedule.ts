import { EngineError } from "../../base/errors.ts";
import { checkNoOptions } from "../../client/api/arguments/no-options.ts";
import { systemClock } from "../../client/api/system-clock.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import type { ClientGate } from "../promised/start-gate.ts";
import { dateMsOf } from "../recipe-ports.ts";
import type { Schedule, SchedulerSetup } from "./scheduler.ts";

type Setup = Pick<SchedulerSetup, "what" | "times" | "reports" | "signal">;

/** A schedule that was created before its client exists. It starts the real one in its turn. */
export class EarlySchedule implements Schedule {
  readonly #setup: Setup;
  readonly #ended = new AbortController();
  readonly #leave: () => void;
  #real: Schedule | undefined;

  constructor(gate: ClientGate, setup: Setup, start: (client: CoordinationClient) => Schedule) {
    const { signal, reports } = setup;
    signal?.throwIfAborted();
    this.#setup = setup;
    this.#leave = gate.enqueue(
      (client) => {
        this.#real = start(client);
        const { ended } = this.#real;
        if (ended.aborted) this.#ended.abort(ended.reason);
        else ended.addEventListener("abort", () => this.#ended.abort(ended.reason));
      },
      (error) => {
        reports.stopped(error);
        this.#ended.abort(error);
      },
    );
    if (this.ended.aborted) return;
    signal?.addEventListener("abort", () => void this.close(), { signal: this.ended });
  }

  get next(): Date | undefined {
    if (this.#real !== undefined) return this.#real.next;
    const ms = this.#setup.times.next(dateMsOf(systemClock));
    return ms === undefined ? undefined : new Date(ms);
  }

  get ended(): AbortSignal {
    return this.#ended.signal;
  }

  async close(...extra: []): Promise<void> {
    checkNoOptions("close", extra);
    if (this.#real !== undefined) return await this.#real.close();
    this.#leave();
    this.#ended.abort(new EngineError("CLOSED", `${this.#setup.what} was closed`));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
