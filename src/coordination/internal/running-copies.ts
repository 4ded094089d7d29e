import { EngineError } from "../../base/errors.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { internalsOf, scopeOf } from "../recipe-ports.ts";
import { CopyGroup, type StopCopy } from "./copy-group.ts";
import { isSkippedByBuild } from "./framework-build.ts";

/** A worker, schedule or leader task that runs until it is stopped. */
export interface RunningCopy {
  readonly client: CoordinationClient;
  /** The kind and name, such as `schedule "cleanup"`. */
  readonly what: string;
  /** Whether it takes the place of the copies that this process already runs. Unset if it cannot. */
  readonly replace?: boolean;
  /** Whether the program evidently means to run it next to other copies. */
  readonly isDeliberate?: boolean;
  /** Copies with the same handler run the same code, so they are deliberate too. */
  readonly handler?: unknown;
  /** Called when the engine closes, when a newer copy replaces this one, and in a build. */
  readonly stop: StopCopy;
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
export function registerCopy(copy: RunningCopy, startedIn?: CopyGroup): () => void {
  const group = startedIn ?? CopyGroup.current();
  const { client, what, replace } = copy;
  if (group?.signal.aborted || isSkippedByBuild(what)) {
    // The caller is still being constructed. It cannot take any work this soon.
    const reason = new EngineError("CLOSED", `${what} was started by a build or by replaced code`);
    void Promise.resolve(reason).then(copy.stop);
    return () => undefined;
  }
  const stores = storesOfProcess();
  const { storeAddress, storeKey } = internalsOf(client);
  const store = storeAddress ?? storeKey ?? client;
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
    for (const { stop } of older) void stop(reason);
  } else if (copies.isSettled && !copies.hasWarned && !isDeliberate(copy, older, group)) {
    copies.hasWarned = true;
    const option = replace === undefined ? "" : "pass { replace: true } to stop it, or ";
    process.emitWarning(
      `${what} was started again in this process, and both copies keep running. If a development ` +
        `server reloaded the module, the old code runs too; ${option}use runInBackground from ` +
        '"d-engine/framework"',
      { code: "D_ENGINE_DUPLICATE" },
    );
  }
  const forgetStop = scopeOf(client)?.onStop(copy.stop);
  group?.add(copy.stop);
  return () => {
    forgetStop?.();
    group?.delete(copy.stop);
    if (!copies.running.delete(copy) || copies.running.size > 0) return;
    byName.delete(what);
    if (byName.size === 0) stores.delete(store);
  };
}

const stoppedKey = Symbol.for("d-engine.copies-stopped");

/** Whether `stopAllCopies` has been called, so that no timer should start more work. */
export function areCopiesStopped(): boolean {
  return stoppedKey in globalThis;
}

/** Stops every worker, schedule and leader task of this process, and resolves when they have ended. */
export async function stopAllCopies(reason: EngineError, timeoutMs: number): Promise<void> {
  Reflect.set(globalThis, stoppedKey, true);
  const all = [...storesOfProcess().values()].flatMap((byName) => [...byName.values()]);
  const copies = all.flatMap(({ running }) => [...running]);
  await Promise.all(copies.map(({ stop }) => stop(reason, timeoutMs)));
}

function isDeliberate(copy: RunningCopy, older: RunningCopy[], group?: CopyGroup): boolean {
  if (copy.isDeliberate) return true;
  return older.every(
    ({ handler, stop }) => (handler !== undefined && handler === copy.handler) || group?.has(stop),
  );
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
