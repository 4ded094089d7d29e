import type { KvWriteOutcome } from "../../client/api/kv/kv-port.ts";
import type {
  KeySpan,
  KvCommand,
  KvPair,
  KvQuery,
  KvQueryResult,
} from "../../wire/codec/kv-command.ts";

export type ResultOf<Query extends KvQuery> = Extract<
  KvQueryResult,
  {
    readonly kind: { range: "range"; leaseTimeToLive: "lease"; leaseList: "leases" }[Query["kind"]];
  }
>;

/** The reads and writes that a `StoreClient` is built on. */
export interface ClientStore {
  /** `bytesMax` lowers the node's limit for the response, where that is possible. */
  query<Query extends KvQuery>(query: Query, bytesMax?: number): Promise<ResultOf<Query>>;
  /** Reads the values of `keys` at one revision. */
  getMulti(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]>;
  /** Executes an encoded command. */
  carry(command: Uint8Array): Promise<KvWriteOutcome>;
}

/** The store as one caller may use it: in the node that serves the page, or through a client. */
export interface Store extends ClientStore {
  /** Set if reads use the node's applied state, and so work without a leader. */
  readonly consistency?: "eventual" | undefined;
  write(command: KvCommand): Promise<{ readonly succeeded: boolean }>;
  /** Prepares a watch. The returned function delivers its changes until the sink ends. */
  watch(prefix: Uint8Array, fromRevision: number): (sink: ChangeSink) => void;
}

/** A put or delete. */
export interface Change {
  readonly revision: number;
  /** One character per byte. */
  readonly key: string;
  /** Returns the new pair, or `undefined` for a delete. Called only for changes that are shown. */
  pair(): KvPair | undefined;
}

export interface ChangeSink {
  /** Aborts when no more changes are wanted. */
  readonly over: AbortSignal;
  add(revision: number, changes: readonly Change[]): void;
  fail(error: unknown): void;
}

/** Builds a query for up to `limit` keys in the current state. */
export function rangeOf(span: KeySpan, limit: number, countOnly = false) {
  const shape = { revision: 0, keysOnly: false, descending: false };
  return { kind: "range", ...span, ...shape, limit, countOnly } as const;
}
