/*
 * Timers and promises keep the async context in which they were made. A framework may load the module that
 * starts a worker during its first request, so every job would see that request's user and trace.
 */
import { type AsyncLocalStorage, AsyncResource } from "node:async_hooks";

/** A bundler or a development server may load another copy of this module. */
const sharedKey = Symbol.for("d-engine.own-storages");
const globals = globalThis as { [sharedKey]?: Set<AsyncLocalStorage<unknown>> };
globals[sharedKey] ??= new Set();

/** The storages of d-engine itself, whose values `inCleanContext` keeps. */
export const ownStorages = globals[sharedKey];

const emptyScope = newEmptyScope();

/** Calls `work` without the values that the application and its tracer have in any `AsyncLocalStorage`. */
export function inCleanContext<T>(work: () => T): T {
  let run = work;
  for (const storage of ownStorages) {
    const [value, inner] = [storage.getStore(), run];
    if (value !== undefined) run = () => storage.run(value, inner);
  }
  return emptyScope.runInAsyncScope(run);
}

/**
 * This module may itself be loaded during a request, and Node.js has no public call that leaves all
 * storages. So this clears the field in which a resource keeps them. A runtime without that field keeps the
 * context in which the module was loaded.
 */
function newEmptyScope(): AsyncResource {
  const scope = new AsyncResource("d-engine.clean-context");
  const fields = Object.getOwnPropertySymbols(scope);
  const frame = fields.find(({ description }) => description === "context_frame");
  if (frame !== undefined) Reflect.set(scope, frame, undefined);
  return scope;
}
