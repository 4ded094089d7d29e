/*
 * Timers and promises keep the async context in which they were made. A framework may load the module that
 * starts a schedule during its first request, so every run would see that request's user and trace.
 */
import { AsyncLocalStorage, AsyncResource } from "node:async_hooks";

/** A bundler or a development server may load another copy of this module. */
const sharedKey = Symbol.for("d-engine.own-storages");
const globals = globalThis as { [sharedKey]?: Set<AsyncLocalStorage<unknown>> };
globals[sharedKey] ??= new Set();

/** The storages of d-engine itself, whose values `inCleanContext` keeps. */
export const ownStorages = globals[sharedKey];

const emptyScope = newEmptyScope();

/**
 * Calls `work` without the values that the application and its tracer have in any `AsyncLocalStorage`.
 * Bun and Deno cannot do that, so there `work` keeps the caller's context.
 */
export function inCleanContext<T>(work: () => T): T {
  if (emptyScope === undefined) return work();
  let run = work;
  for (const storage of ownStorages) {
    const [value, inner] = [storage.getStore(), run];
    if (value !== undefined) run = () => storage.run(value, inner);
  }
  return emptyScope.runInAsyncScope(run);
}

/**
 * This module may itself be loaded during a request, and Node.js has no public call that leaves all
 * storages. So this clears the field in which a resource keeps them. Where that has no effect, it returns
 * nothing, or the context of one request would spread to all later callers.
 */
function newEmptyScope(): AsyncResource | undefined {
  const probe = new AsyncLocalStorage<true>();
  const scope = probe.run(true, () => new AsyncResource("d-engine.clean-context"));
  const fields = Object.getOwnPropertySymbols(scope);
  const frame = fields.find(({ description }) => description === "context_frame");
  if (frame !== undefined) Reflect.set(scope, frame, undefined);
  const isEmpty = scope.runInAsyncScope(() => probe.getStore() === undefined);
  probe.disable();
  return isEmpty ? scope : undefined;
}
