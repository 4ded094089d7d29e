import type { Binary } from "../binary.ts";
import { type Reply, ReplyError } from "../reply.ts";
import type { Keyspace } from "../store/keyspace.ts";
import type { Args, DataCommand } from "./command.ts";
import { payloadsOf } from "./members.ts";

export interface Call {
  readonly command: DataCommand;
  readonly args: Args;
  readonly keys: readonly Binary[];
}

/**
 * Runs calls with the effect of one after another. Calls on different keys read at the same time. A
 * `ReplyError` becomes the reply of its call, and any other error fails them all.
 *
 * @param readsAll Whether to load even the keys that are only set. One of them may hold a collection.
 */
export async function runCalls(
  keyspace: Keyspace,
  calls: readonly Call[],
  readsAll: boolean,
): Promise<Reply[]> {
  const reading = calls.filter(({ command, args }) => readsAll || !command.isBlind?.(args));
  await keyspace.load(new Set(reading.flatMap(({ keys }) => keys)));
  await Promise.all(reading.flatMap((call) => readMembers(keyspace, call) ?? []));
  const lastOnKey = new Map<Binary, Promise<Reply>>();
  const replies = calls.map((call) => {
    const earlier = lastOnKey.size > 0 ? call.keys.flatMap((key) => lastOnKey.get(key) ?? []) : [];
    const reply =
      earlier.length === 0
        ? run(keyspace, call)
        : Promise.all(earlier).then(() => run(keyspace, call));
    if (reply instanceof Promise) for (const key of call.keys) lastOnKey.set(key, reply);
    return reply;
  });
  return await Promise.all(replies);
}

function readMembers(keyspace: Keyspace, { command, args }: Call): Promise<unknown> | undefined {
  const value = command.members && keyspace.find(args[0])?.value;
  return typeof value === "object" ? payloadsOf(value, command.members!(args)) : undefined;
}

function run(keyspace: Keyspace, { command, args }: Call): Reply | Promise<Reply> {
  try {
    const reply = command.run(keyspace, args);
    return reply instanceof Promise ? reply.catch(asReply) : reply;
  } catch (error) {
    return asReply(error);
  }
}

function asReply(error: unknown): Reply {
  if (error instanceof ReplyError) return error;
  throw error;
}
