import type { ClusterAdmin } from "@d-engine/client";
import type { Actor, StartedKvNode } from "@d-engine/server";
import type { ConsoleLevel } from "../api-types.js";
import type { EventStream } from "../http/event-stream.js";
import type { Fields } from "../http/read-json.js";
import type { Store } from "../store/store.js";

/** The context that every console passes to a call. */
export interface StoreContext {
  readonly store: Store;
  /** Runs `use` with the administration of the node or host, with the caller's rights. */
  withAdmin<Result>(use: (admin: ClusterAdmin) => Promise<Result>): Promise<Result>;
}

/** The caller of an API call and the node that serves it. */
export interface CallContext extends StoreContext, Actor {
  readonly started: StartedKvNode;
  readonly level: ConsoleLevel;
  /** The reason why keys are hidden from all users on this connection, if they are hidden. */
  readonly closed: string | undefined;
}

/** The handler for one API path. */
export type Call<Context = CallContext> =
  | {
      readonly kind: "answer";
      /** The minimum console level that allows this call. */
      readonly from: ConsoleLevel;
      readonly run: (fields: Fields, context: Context) => Promise<unknown>;
    }
  | {
      readonly kind: "stream";
      readonly from: ConsoleLevel;
      /** Throws before the stream starts if the request cannot be served. */
      readonly open: (fields: Fields, context: Context) => (stream: EventStream) => void;
    };

export function answer<Context>(
  from: ConsoleLevel,
  run: (fields: Fields, context: Context) => Promise<unknown>,
): Call<Context> {
  return { kind: "answer", from, run };
}
