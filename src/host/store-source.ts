import { EngineError } from "../base/errors.ts";
import type { RemoteClient } from "../client/remote/remote-client.ts";
import { StartGate } from "../coordination/promised/start-gate.ts";
import type { Engine } from "./engine.ts";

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
