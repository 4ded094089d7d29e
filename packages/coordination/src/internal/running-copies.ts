import { EngineError } from "@d-engine/core";
import type { CoordinationClient } from "../coordination-client.js";
import { internalsOf, scopeOf } from "../recipe-ports.js";

/** A schedule or leader task that runs until it is stopped. */
export interface RunningCopy {
  readonly client: CoordinationClient;
  /** The kind and name, such as `schedule "cleanup"`. */
  readonly what: string;
  /** Whether it takes the place of the copies that this process already runs. */
  readonly replace: boolean;
  /** Called when the engine closes or a newer copy replaces this one. */
  readonly stop: (reason: EngineError) => void;
}

interface Copies {
  readonly running: Set<RunningCopy>;
  /** Whether the first copy was started by an earlier synchronous run of the program. */
  isSettled: boolean;
  hasWarned: boolean;
}

/**
 * Registers a long-running recipe, and returns a function to call when it has ended.
 *
 * A development server evaluates a module again after each edit, which starts a second copy next to
 * the first. Both would keep running, the first with the old code. So a second copy either replaces
 * the first or causes a warning. Copies that are started together, as in a loop, are deliberate.
 */
export function registerCopy(copy: RunningCopy): () => void {
  const { client, what, replace } = copy;
  const stores = storesOfProcess();
  const store = internalsOf(client).storeKey ?? client;
  const byName = stores.get(store) ?? new Map<string, Copies>();
  const copies = byName.get(what) ?? newCopies();
  const older = [...copies.running];
  stores.set(store, byName);
  byName.set(what, copies);
  copies.running.add(copy);
  if (replace) {
    const reason = new EngineError(
      "CLOSED",
      `${what} was replaced by a newer copy in this process`,
    );
    for (const { stop } of older) stop(reason);
  } else if (copies.isSettled && !copies.hasWarned) {
    copies.hasWarned = true;
    process.emitWarning(
      `${what} was started again in this process, and both copies keep running. If a development ` +
        "server reloaded the module, the old code runs too; pass { replace: true } to stop it",
      { code: "D_ENGINE_DUPLICATE" },
    );
  }
  const forgetStop = scopeOf(client)?.onStop(copy.stop);
  return () => {
    forgetStop?.();
    if (!copies.running.delete(copy) || copies.running.size > 0) return;
    byName.delete(what);
    if (byName.size === 0) stores.delete(store);
  };
}

function newCopies(): Copies {
  const copies: Copies = { running: new Set(), isSettled: false, hasWarned: false };
  void Promise.resolve().then(() => {
    copies.isSettled = true;
  });
  return copies;
}

/** Shared by all copies of this module, which a development server may reload too. */
function storesOfProcess(): Map<unknown, Map<string, Copies>> {
  const key = Symbol.for("d-engine.running-copies");
  const shared = globalThis as { [key]?: Map<unknown, Map<string, Copies>> };
  shared[key] ??= new Map();
  return shared[key];
}
