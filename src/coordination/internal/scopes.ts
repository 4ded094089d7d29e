/*
 * Tracks whether the running code was started under a lock, a transaction or a step, so that a job does
 * not pause there (rule: no-pause-while-holding). AsyncLocalStorage follows the code through any promise
 * wrapper.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { ownStorages } from "../../client/api/clean-context.ts";

/** One call of a user's function. Timers and sockets may keep it alive long after it has closed. */
export interface Scope {
  /** Such as "a lock". */
  readonly what: string;
  readonly isOpen: boolean;
  /** The task that it belongs to, if its maker knows. Unset once it has closed. */
  readonly owner?: object | undefined;
}

export interface NestedScope extends Scope {
  readonly parent: NestedScope | undefined;
  isOpen: boolean;
  owner: object | undefined;
}

interface Shared {
  readonly storage: AsyncLocalStorage<NestedScope | undefined>;
  open: number;
  /** Whether the process has ever run a task. Until then, nothing asks for scopes. */
  isNeeded: boolean;
}

/** A handler file or a development server may load another copy of this module. */
const sharedKey = Symbol.for("d-engine.scopes");
const globals = globalThis as { [sharedKey]?: Shared };
globals[sharedKey] ??= { storage: new AsyncLocalStorage(), open: 0, isNeeded: false };
const shared = globals[sharedKey];
ownStorages.add(shared.storage);

/** Opens a scope inside the caller's. The caller must pass it to `closeScope`. */
export function openScope(what: string, owner?: object): NestedScope {
  const parent = innermostScope();
  shared.open += 1;
  return { what, parent, owner, isOpen: true };
}

/** Like `openScope`, for code that has nothing to do with its caller. */
export function openRootScope(what: string, owner: object): NestedScope {
  shared.open += 1;
  return { what, parent: undefined, owner, isOpen: true };
}

export function closeScope(scope: NestedScope): void {
  if (!scope.isOpen) return;
  scope.isOpen = false;
  scope.owner = undefined;
  shared.open -= 1;
}

/** Calls `work` in a scope, or outside all scopes. */
export function runInScope<Argument, Result>(
  scope: NestedScope | undefined,
  work: (argument: Argument) => Result,
  argument: Argument,
): Result {
  shared.isNeeded = true;
  return shared.open === 0 ? work(argument) : shared.storage.run(scope, work, argument);
}

/** Returns the open scopes of the running code, innermost first. */
export function openScopes(): NestedScope[] {
  const scopes: NestedScope[] = [];
  for (let scope = innermostScope(); scope !== undefined; scope = scope.parent)
    if (scope.isOpen) scopes.push(scope);
  return scopes;
}

/** Skips closed scopes, so that a loop which starts each scope from the last builds no endless chain. */
function innermostScope(): NestedScope | undefined {
  let scope = shared.open === 0 ? undefined : shared.storage.getStore();
  while (scope?.isOpen === false) scope = scope.parent;
  return scope;
}

function under(what: string) {
  return async <Argument, Result>(
    work: (argument: Argument) => Promise<Result> | Result,
    argument: Argument,
  ): Promise<Result> => {
    if (!shared.isNeeded) return await work(argument);
    const scope = openScope(what);
    try {
      return await runInScope(scope, work, argument);
    } finally {
      closeScope(scope);
    }
  };
}

export const underLock = under("a lock");
export const underTransaction = under("a transaction");
