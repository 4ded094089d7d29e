import { isEngineError } from "../../base/errors.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import type { QueueRef } from "../../console/queue-types.ts";
import { inspectorOf } from "../../console/queues/queue-catalog.ts";
import { recipePrefix } from "../../coordination/recipe-keys.ts";
import type { FullInspector } from "../../jobs/inspect/queue-inspector.ts";
import { type RemoteOptions, withClient } from "../remote-options.ts";

export interface QueueOptions extends RemoteOptions {
  readonly bullmq?: boolean;
}

export interface OpenedQueue {
  readonly client: EngineClient;
  readonly ref: QueueRef;
  readonly jobs: FullInspector;
  readonly exists: boolean;
}

/** Runs `use` with the queue `name`. That is BullMQ's if only BullMQ has one, or with `--bullmq`. */
export function withQueue<Result>(
  name: string,
  options: QueueOptions,
  use: (queue: OpenedQueue) => Promise<Result>,
): Promise<Result> {
  return withClient(options, async (client) => {
    const ref = await findQueue(client, name, options.bullmq);
    return await use({
      client,
      ref,
      jobs: inspectorOf(client, ref) as FullInspector,
      exists: await exists(client, ref),
    });
  });
}

async function findQueue(client: EngineClient, name: string, isBullmq = false): Promise<QueueRef> {
  const [own, other] = [
    { kind: "jobs", name },
    { kind: "bullmq", name },
  ] as const;
  // A user may have permission for only one of the two.
  const isFound = (ref: QueueRef) =>
    exists(client, ref).catch((error: unknown) => {
      if (isEngineError(error, "PERMISSION_DENIED")) return false;
      throw error;
    });
  return isBullmq || (!(await isFound(own)) && (await isFound(other))) ? other : own;
}

async function exists(client: EngineClient, { kind, name }: QueueRef): Promise<boolean> {
  const prefix = recipePrefix(kind, name, "queue");
  return (await client.range({ prefix }, { countOnly: true })).count > 0;
}
