import type { ClusterAdmin } from "../../client/api/admin/cluster-admin.ts";
import type { ConsoleLevel, ProcessesAnswer, SessionAnswer } from "../api-types.ts";
import type { EventStream } from "../http/event-stream.ts";
import type { Fields } from "../http/read-json.ts";
import type { LockDirectory } from "../store/read-processes.ts";
import type { Store } from "../store/store.ts";

/** The administration calls that a console makes. */
export type ConsoleAdmin = Pick<
  ClusterAdmin,
  | "status"
  | "space"
  | "listKeys"
  | "describeKey"
  | "compact"
  | "transferLeadership"
  | "removeMember"
>;

/**
 * The context that every console passes to a call. These two members must stay a call's only means to
 * write, because `withoutWrites` replaces no others.
 */
export interface StoreContext {
  readonly store: Store;
  /** Absent if the store is in memory or on another machine. */
  readonly directory?: LockDirectory | undefined;
  /** Runs `use` with the administration of the node or host, with the caller's rights. */
  withAdmin<Result>(use: (admin: ConsoleAdmin) => Promise<Result>): Promise<Result>;
}

/** The context of a call to a node's own console. */
export interface CallContext extends StoreContext {
  readonly level: ConsoleLevel;
  /** The reason why keys are hidden from all users on this connection, if they are hidden. */
  readonly closed: string | undefined;
  /** Whether authentication is enabled and the request has no token. */
  readonly lacksLogin: boolean;
  /** @throws EngineError `UNAUTHENTICATED` if the caller's token is invalid */
  session(): SessionAnswer;
  /** Exchanges a password for a token. */
  logIn(given: { readonly user: string; readonly password: string }): Promise<string>;
  /** Lists the processes that share the node's directory. */
  processes(): Promise<ProcessesAnswer>;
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
