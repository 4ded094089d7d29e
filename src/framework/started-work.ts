import { AsyncLocalStorage, createHook } from "node:async_hooks";
import { isPromised } from "../coordination/promised/start-gate.ts";

interface Resource {
  readonly type: string;
  /** Timers, sockets and child processes have this method. */
  readonly handle: { hasRef?(): boolean | undefined };
}

interface Call {
  /** The resources that have not ended, by their async ID. */
  readonly pending: Map<number, Resource>;
  created: number;
  state: "running" | "returned" | "promised" | "settled";
  /** Whether the function has settled a promise that it has not created. */
  hasWokenOthers: boolean;
}

/** Follows the promises, timers, sockets and file calls that some functions start. */
export class StartedWork {
  readonly #calls: Call[] = [];
  readonly #context = new AsyncLocalStorage<Call>();
  /** Bun and Deno do not report their resources. */
  readonly #hook =
    (process.versions.bun ?? process.versions.deno)
      ? undefined
      : createHook({
          init: (id, type, _, handle) => this.#onCreated(id, { type, handle }),
          promiseResolve: (id) => this.#onResolved(id),
          destroy: (id) => void this.#forget(id),
        }).enable();

  /** Calls `start`, and resolves when its result has settled. */
  async follow(start: () => unknown): Promise<void> {
    const call: Call = { pending: new Map(), created: 0, state: "running", hasWokenOthers: false };
    this.#calls.push(call);
    try {
      const result = this.#context.run(call, start);
      if (!isPromised(result)) return;
      call.state = "promised";
      // The result itself is not further work.
      call.created -= 1;
      await result;
    } finally {
      call.state = call.state === "promised" ? "settled" : "returned";
    }
  }

  /** Whether a function has done more than print or change a variable. */
  get hasStarted(): boolean {
    return this.#calls.some(({ created }) => created > 0);
  }

  /** Whether a function has woken code that cannot be followed, such as that after an `await` of the signal. */
  get hasWokenOthers(): boolean {
    return this.#calls.some((call) => call.hasWokenOthers && call.state === "returned");
  }

  /** Whether work may go on that cannot be followed. */
  get isIncomplete(): boolean {
    return this.hasWokenOthers || (this.#hook === undefined && this.#calls.length > 0);
  }

  get isBusy(): boolean {
    return this.#calls.some(
      (call) =>
        call.state === "promised" || [...call.pending.values()].some((one) => isBusy(one, call)),
    );
  }

  /** The hooks slow down every promise of the process. */
  stop(): void {
    this.#hook?.disable();
    this.#context.disable();
  }

  #onCreated(id: number, resource: Resource): void {
    const call = this.#context.getStore();
    // Printing takes a tick. A tick's own resources are still followed.
    if (call === undefined || resource.type === "TickObject") return;
    call.created += 1;
    call.pending.set(id, resource);
  }

  #onResolved(id: number): void {
    const call = this.#context.getStore();
    if (!this.#forget(id) && call?.state === "running") call.hasWokenOthers = true;
  }

  #forget(id: number): boolean {
    return this.#calls.some(({ pending }) => pending.delete(id));
  }
}

/** Other resources end only when they are garbage collected. */
function isBusy({ type, handle }: Resource, call: Call): boolean {
  // Some promises never settle, so a function's own promise is the better evidence.
  if (type === "PROMISE") return call.state !== "settled";
  return type === "FSREQCALLBACK" || handle.hasRef?.() === true;
}
