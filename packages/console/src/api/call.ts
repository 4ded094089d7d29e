import type { KvQuery, KvQueryResult } from "@d-engine/codec";
import type { Actor, StartedKvNode } from "@d-engine/server";
import type { ConsoleLevel } from "../api-types.js";
import type { EventStream } from "../http/event-stream.js";
import type { Fields } from "../http/read-json.js";

/** The caller of an API call and the node that serves it. */
export interface CallContext extends Actor {
  readonly started: StartedKvNode;
  readonly level: ConsoleLevel;
  /** The reason why keys are hidden from all users on this connection, if they are hidden. */
  readonly closed: string | undefined;
}

/** The handler for one API path. */
export type Call =
  | {
      readonly kind: "answer";
      /** The minimum console level that allows this call. */
      readonly from: ConsoleLevel;
      readonly run: (fields: Fields, context: CallContext) => Promise<unknown>;
    }
  | {
      readonly kind: "stream";
      readonly from: ConsoleLevel;
      /** Throws before the stream starts if the request cannot be served. */
      readonly open: (fields: Fields, context: CallContext) => (stream: EventStream) => void;
    };

/** How long a call waits for the cluster, in milliseconds: the node's regular request timeout. */
export function timeoutOf({ started }: Pick<CallContext, "started">): number {
  return started.node.driver.options.requestTimeoutMs;
}

type ResultOf<Query extends KvQuery> = Extract<
  KvQueryResult,
  {
    readonly kind: { range: "range"; leaseTimeToLive: "lease"; leaseList: "leases" }[Query["kind"]];
  }
>;

/**
 * Reads this node's applied state with the caller's permissions, like `KvService.Query`. The page
 * therefore works on every node, even without a leader, and shows the revision it read.
 */
export async function queryLocal<Query extends KvQuery>(
  { started, caller }: CallContext,
  query: Query,
  bytesMax?: number,
): Promise<ResultOf<Query>> {
  const { node } = started;
  const consistency = node.driver.options.allowClientOverride ? "eventual" : undefined;
  const options = { consistency, caller, bytesMax } as const;
  return (await node.query(query, options)) as ResultOf<Query>;
}
