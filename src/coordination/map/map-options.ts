import { EngineError } from "../../base/errors.ts";
import {
  isBoolean,
  isFunction,
  isNumber,
  isOptions,
  isSignal,
} from "../../client/api/arguments/checks.ts";
import { declareOptions } from "../../client/api/arguments/declare-call.ts";
import { CALL_CHECKS, type CallOptions } from "../../client/api/client-types.ts";
import type { PutOptions } from "../../client/api/engine-client.ts";
import { isTime } from "../../client/api/kv/ttl.ts";
import { isCheck, isCodec } from "../recipe-checks.ts";
import type { Validator } from "../validate/validator.ts";
import type { Codec } from "./codec.ts";

/** Options for `map`. */
export interface MapOptions<T> {
  /**
   * How values are stored as bytes.
   * @defaultValue JSON
   */
  readonly codec?: Codec;
  /** Validates every value that is set or read, and gives the values their type. */
  readonly schema?: Validator<T>;
  /** Another name for `schema`. */
  readonly check?: Validator<T>;
  /**
   * Called for each stored value that cannot be decoded or fails the check, and for each key that
   * is not valid UTF-8. The map skips these entries. Errors thrown by this function are ignored.
   */
  readonly onInvalid?: (entry: InvalidEntry) => void;
  /**
   * Maximum number of keys under the prefix. `set` refuses to add more. If other writes do, the map
   * fails with `RATE_LIMITED` rather than show a misleading subset, until enough keys are deleted.
   * @defaultValue 10000
   */
  readonly entriesMax?: number;
  /**
   * Maximum total size of all keys and values, in bytes. `set` refuses a value that does not fit
   * next to those that this map shows. If the limit is exceeded anyway, the map fails until
   * the keys and values fit again.
   * @defaultValue 67108864 (64 MiB)
   */
  readonly bytesMax?: number;
  /** Closes the map when aborted. Reads then throw the signal's reason. */
  readonly signal?: AbortSignal;
}

export const isMapOptions = isOptions<MapOptions<unknown>>({
  codec: isCodec,
  schema: isCheck,
  check: isCheck,
  onInvalid: isFunction,
  entriesMax: isNumber,
  bytesMax: isNumber,
  signal: isSignal,
});

/** Options for `set` and `delete`. */
export interface MapWriteOptions extends CallOptions {
  /**
   * Whether to wait until this map shows the write. If `false`, the call resolves as soon as the
   * write is durable.
   * @defaultValue true
   */
  readonly visible?: boolean;
}

/** Options for `set`. */
export type MapSetOptions = MapWriteOptions & Pick<PutOptions, "ttlMs" | "expiresAt">;

const writeChecks = { ...CALL_CHECKS, visible: isBoolean };
/** Option validators for the map's methods. */
export const MAP_CALLS = {
  ready: declareOptions<CallOptions>("ready", CALL_CHECKS),
  at: declareOptions<CallOptions>("at", CALL_CHECKS),
  changes: declareOptions<Pick<CallOptions, "signal">>("changes", { signal: CALL_CHECKS.signal }),
  delete: declareOptions<MapWriteOptions>("delete", writeChecks),
  set: declareOptions<MapSetOptions>("set", { ...writeChecks, ttlMs: isNumber, expiresAt: isTime }),
} as const;

/** A stored entry that the map could not decode or validate. */
export interface InvalidEntry {
  /** The key without the prefix. */
  readonly key: string;
  /** The revision of the write. */
  readonly revision: number;
  /** The error thrown by the codec or the check. */
  readonly error: unknown;
}

/** Default values for `MapOptions`. */
export const MAP_DEFAULTS = Object.freeze({ entriesMax: 10_000, bytesMax: 67_108_864 });

/** Returns a limit or its default. Throws `INVALID_REQUEST` unless it is a positive integer. */
export function positive(name: string, given: number | undefined, byDefault: number): number {
  const value = given ?? byDefault;
  if (Number.isSafeInteger(value) && value >= 1) return value;
  throw new EngineError("INVALID_REQUEST", `${name} must be a positive integer, got ${given}`);
}
