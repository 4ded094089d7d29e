import type { EngineClient } from "@d-engine/client";
import { loggerOf } from "@d-engine/coordination/internal";
import { warn } from "../warn.js";
import { listedName, type QueueKeys } from "./queue-keys.js";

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
