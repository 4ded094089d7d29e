import { KV_LIMITS_DEFAULTS } from "../../../store/kv/limits.ts";
import type { CallHeaders, ReceivedHeaders } from "../../../wire/rpc/call-types.ts";

/** The settings that limit what may enter the log, with their names in the configuration file. */
export const SHARED_LIMITS = {
  requestBytesMax: "request_bytes_max",
  segmentBytes: "segment_bytes",
  keyBytesMax: "key_bytes_max",
  valueBytesMax: "value_bytes_max",
  keysMax: "keys_max",
  txnOperationsMax: "txn_operations_max",
  leasesMax: "leases_max",
} as const;

export type SharedLimit = keyof typeof SHARED_LIMITS;

export const SHARED_LIMIT_NAMES = Object.keys(SHARED_LIMITS) as readonly SharedLimit[];

/** The limits that a member announces in its handshakes. */
export type AnnouncedLimits = Readonly<Partial<Record<SharedLimit, number>>>;

const limitsKey = "x-d-engine-limits";

/**
 * Encodes the limits as one header: `request_bytes_max=4194304,segment_bytes=67108864`. Leaves out
 * the default of `keys_max`, which the receiver assumes.
 */
export function limitHeaders(limits: AnnouncedLimits = {}): CallHeaders {
  const isSent = (name: SharedLimit): boolean =>
    limits[name] !== undefined && (name !== "keysMax" || limits[name] !== KV_LIMITS_DEFAULTS[name]);
  const pairs = SHARED_LIMIT_NAMES.filter(isSent).map(
    (name) => `${SHARED_LIMITS[name]}=${limits[name]}`,
  );
  return pairs.length === 0 ? {} : { [limitsKey]: pairs.join(",") };
}

/** Parses a peer's limits. Skips malformed values, and names that only a newer version knows. */
export function readLimits(headers: ReceivedHeaders): { readonly limits?: AnnouncedLimits } {
  const text = headers.get(limitsKey)[0];
  if (typeof text !== "string") return {};
  const limits: Partial<Record<SharedLimit, number>> = {};
  if (!text.includes(`${SHARED_LIMITS.keysMax}=`)) limits.keysMax = KV_LIMITS_DEFAULTS.keysMax;
  for (const pair of text.split(",")) {
    const [, setting, value] = /^(\w+)=(\d{1,15})$/.exec(pair) ?? [];
    const name = SHARED_LIMIT_NAMES.find((each) => SHARED_LIMITS[each] === setting);
    if (name !== undefined) limits[name] = Number(value);
  }
  return { limits };
}
