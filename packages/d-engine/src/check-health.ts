import type { RemoteClient } from "@d-engine/client";
import { connectAdminLike } from "@d-engine/client/internal";
import { type Health, readHealth } from "@d-engine/console/internal";
import { EngineError } from "@d-engine/core";
import type { Engine } from "./engine.js";

const timeoutMs = 5_000;

/**
 * Returns what the console's overview shows: the problems of the node, the store, the backups, the
 * queues, the schedules and the locks. It takes at most five seconds. A part that cannot be read in
 * that time, or with the user's permissions, is named in `unchecked`.
 *
 * It also reports the workers and schedules of `source` that have stopped or cannot work. Only their
 * own process knows that, so call it in each process that has some.
 *
 * @example
 * const { problems } = await checkHealth(engine);
 * for (const { area, name, message } of problems) console.warn(area, name, message);
 * @throws EngineError `INVALID_REQUEST` if `source` is neither an engine nor a client from `connect`
 */
export async function checkHealth(source: Engine | RemoteClient): Promise<Health> {
  if (isRemote("checkHealth", source)) {
    await using admin = connectAdminLike(source);
    return await readHealth({ client: source, status: () => admin.status(), timeoutMs });
  }
  return await readHealth({
    client: source.client(),
    status: () => source.admin.status(),
    timeoutMs,
  });
}

/** Avoids `instanceof`, because a development server may load this package twice. */
export function isRemote(call: string, source: Engine | RemoteClient): source is RemoteClient {
  if ("connectOptions" in Object(source)) return true;
  if (typeof Object(source).client === "function") return false;
  const message = `${call}: pass an engine, or a client from connect(), but not engine.client()`;
  throw new EngineError("INVALID_REQUEST", message);
}
