import { EngineError } from "../../../base/errors.ts";
import type { Bytes } from "../client-types.ts";
import { toBytes } from "../to-bytes.ts";
import { ADMIN_CALLS } from "./admin-calls.ts";
import type {
  CompactOptions,
  DescribeKeyOptions,
  ListKeysOptions,
  SpaceOptions,
} from "./space-types.ts";

/** The default timeouts of `space` and `compact`, whose durations depend on the size of the store. */
export const SPACE_TIMEOUT_MS = 60_000;
export const COMPACT_TIMEOUT_MS = 600_000;

const limitMax = 1_000;

/** @internal */
export interface SpaceRequest {
  readonly prefix: Uint8Array;
  readonly limit: number;
  readonly totalsOnly: boolean;
}

/** @internal */
export interface ListRequest {
  readonly prefix: Uint8Array;
  readonly after: Uint8Array;
  readonly limit: number;
  readonly recursive: boolean;
  readonly hideInternal: boolean;
  /** Whether `prefix` is a whole key, and the only one to list. */
  readonly exact: boolean;
  readonly consistency: DescribeKeyOptions["consistency"];
}

/** Checks the options of `space`, and fills in their defaults. @internal */
export function spaceRequestOf(options: SpaceOptions | undefined): SpaceRequest {
  ADMIN_CALLS.space(options);
  return {
    prefix: toBytes(options?.prefix ?? "", "prefix"),
    limit: checkedLimit(options?.limit ?? 20),
    totalsOnly: options?.totalsOnly ?? false,
  };
}

/** Checks the options of `listKeys`, and fills in their defaults. @internal */
export function listRequestOf(options: ListKeysOptions | undefined): ListRequest {
  ADMIN_CALLS.listKeys(options);
  return {
    prefix: toBytes(options?.prefix ?? "", "prefix"),
    after: toBytes(options?.after ?? "", "after"),
    limit: checkedLimit(options?.limit ?? 100),
    recursive: options?.recursive ?? false,
    hideInternal: options?.hideInternal ?? false,
    exact: false,
    consistency: options?.consistency ?? undefined,
  };
}

/** Checks the arguments of `describeKey`. @internal */
export function keyRequestOf(key: Bytes, options: DescribeKeyOptions | undefined): ListRequest {
  ADMIN_CALLS.key({ key });
  ADMIN_CALLS.describeKey(options);
  const consistency = options?.consistency;
  return { ...listRequestOf({ prefix: key, limit: 1, recursive: true, consistency }), exact: true };
}

/** Checks the options of `compact`. Returns their revision, or 0 for the current one. @internal */
export function compactRevisionOf(options: CompactOptions | undefined): number {
  ADMIN_CALLS.compact(options);
  const revision = options?.revision ?? undefined;
  if (revision === undefined) return 0;
  if (Number.isSafeInteger(revision) && revision >= 1) return revision;
  throw new EngineError("INVALID_REQUEST", `revision must be a positive integer, got ${revision}`);
}

function checkedLimit(limit: number): number {
  if (Number.isInteger(limit) && limit >= 1 && limit <= limitMax) return limit;
  const message = `limit must be an integer from 1 to ${limitMax}, got ${limit}`;
  throw new EngineError("INVALID_REQUEST", message);
}
