/* The BullMQ backend keeps its jobs under other keys, so a command on BullMQ's would find nothing. */
import { knownQueueOf } from "../bullmq/known-queues.ts";
import { type Binary, binaryOf, textOf } from "./binary.ts";
import { literalStartOf } from "./glob.ts";
import { fail, type Reply } from "./reply.ts";

/** @throws ReplyError if `key` is one of BullMQ's */
export function refuseBullmqKey(key: Binary): void {
  if (!isBullmqKey(key)) return;
  const what = `${JSON.stringify(textOf(key))} belongs to BullMQ, whose jobs are not Redis keys in d-engine`;
  fail(`${what}; use the methods of its Queue, or inspectQueue from d-engine/adapters/bullmq`);
}

export function refuseBullmqPattern(pattern: Binary): void {
  if (isBullmqKey(literalStartOf(pattern))) refuseBullmqKey(pattern);
}

/**
 * Returns how to answer `ZRANGE KEY 0 -1` for the schedulers or the delayed jobs of an open queue,
 * or `undefined` for any other arguments. Medusa reads both at its start, to remove old schedules.
 */
export function bullmqListing(args: readonly Binary[]): (() => Promise<Reply>) | undefined {
  const [key = "", ...rest] = args.map(textOf);
  const { qualifiedName = "", listIds } = knownQueueOf(key) ?? {};
  const type = (["repeat", "delayed"] as const).find((one) => key === `${qualifiedName}:${one}`);
  if (listIds === undefined || type === undefined || rest.join(" ") !== "0 -1") return undefined;
  return async () => (await listIds(qualifiedName, type)).map(binaryOf);
}

function isBullmqKey(key: Binary): boolean {
  return key.startsWith("bull:") || knownQueueOf(textOf(key)) !== undefined;
}
