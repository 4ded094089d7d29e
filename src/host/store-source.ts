import type { RemoteClient } from "@d-engine/client";
import { StartGate } from "@d-engine/coordination/internal";
import { EngineError } from "@d-engine/core";
import type { Engine } from "./engine.js";

/** What the console, the health check and the job metrics read from. */
export type StoreSource = Engine | RemoteClient;

/** Avoids `instanceof`, because a development server may load this package twice. */
export function isRemote(call: string, source: StoreSource): source is RemoteClient {
  if ("connectOptions" in Object(source)) return true;
  if (typeof Object(source).client === "function") return false;
  const message = `${call}: pass an engine, or a client from connect(), but not engine.client()`;
  throw new EngineError("INVALID_REQUEST", message);
}

const gates = new WeakMap<object, StartGate<StoreSource>>();

/** Returns the gate at which calls wait for a promise of their source. */
export function sourceGate(promise: PromiseLike<StoreSource>): StartGate<StoreSource> {
  // Each call checks the source itself, so that the error names it.
  const gate = gates.get(promise) ?? new StartGate(promise, () => undefined);
  gates.set(promise, gate);
  return gate;
}
