import type { EngineError } from "../../base/errors.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { type Answer, padded, type Request, toBytes, toName } from "./call.ts";

/** Performs one operation with a client, and passes on its errors. */
export async function perform(
  client: EngineClient,
  { op, key, value, expect, consistency }: Request,
  { paddingBytes, timeoutMs }: { readonly paddingBytes: number; readonly timeoutMs: number },
): Promise<Answer> {
  const bounds = { timeoutMs };
  const written = () => padded(value!, paddingBytes);
  switch (op) {
    case "get": {
      const found = await client.get(toBytes(key), { consistency, ...bounds });
      return { status: "ok", value: found === undefined ? undefined : toName(found) };
    }
    case "put": {
      const { revision } = await client.put(toBytes(key), written(), bounds);
      return { status: "ok", value, done: true, rev: revision };
    }
    case "delete":
      return { status: "ok", value, done: await client.delete(toBytes(key), bounds) };
    case "cas": {
      const expected = expect === undefined ? undefined : padded(expect, paddingBytes);
      const done = await client.compareAndSwap(toBytes(key), expected, written(), bounds);
      return { status: "ok", value, done };
    }
  }
}

/** Classifies an error. A failed read never has an effect, so it is never `unknown`. */
export function answerOf({ outcome }: EngineError, op: Request["op"]): Answer {
  return { status: outcome === "unknown" && op !== "get" ? "unknown" : "fail" };
}
