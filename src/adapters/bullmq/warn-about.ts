import type { EngineClient } from "../../client/api/engine-client.ts";
import { loggerOf } from "../../coordination/recipe-ports.ts";
import { warn } from "../warn.ts";
import { listedName, type QueueKeys } from "./queue-keys.ts";

/** Reports a problem that BullMQ has no event for: to the engine's logger, or else as a warning. */
export function warnAbout(
  client: EngineClient,
  queue: QueueKeys | undefined,
  what: string,
  error?: unknown,
): void {
  const logger = loggerOf(client);
  const name = queue && listedName(queue.qualifiedName);
  if (logger === undefined) warn(what, error);
  else logger.warn(what, { event: "workerTrouble", queue: name, kind: "bullmq", error });
}
