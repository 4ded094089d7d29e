import { isDeepStrictEqual } from "node:util";
import type { Prng } from "../../harness/index.ts";

/** A decoder to fuzz, and its rules for acceptable behavior. */
export interface FuzzTarget {
  readonly name: string;
  /** Valid inputs from our own encoders, used as the seed corpus. */
  samples(random: Prng): Promise<readonly Uint8Array[]> | readonly Uint8Array[];
  /** Extra seed inputs that need not be valid. */
  readonly first?: readonly Uint8Array[];
  /** Called before the first input. `close` is called after the last. */
  open?(): Promise<void> | void;
  close?(): Promise<void> | void;
  /**
   * Accepts the input or throws an error that `isRefusal` recognizes. Anything else is a finding.
   */
  run(input: Uint8Array): Promise<unknown> | unknown;
  isRefusal(error: unknown): boolean;
  /**
   * The number of inputs to run in the test suite.
   * @defaultValue 1000
   */
  readonly shortRun?: number;
  /**
   * The time limit per input, in milliseconds.
   * @defaultValue 1000
   */
  readonly msMax?: number;
  /**
   * The memory limit per input, in bytes, plus 64 per input byte.
   * @defaultValue 8 MiB
   */
  readonly bytesMax?: number;
}

/** A decoded value changed when it was encoded and decoded again. */
export class RoundTripError extends Error {
  override readonly name = "RoundTripError";
}

/** Checks that a decoded value survives an encode and decode round trip. */
export function checkRoundTrip<T>(
  decoded: T,
  encode: (value: T) => Uint8Array,
  decode: (bytes: Uint8Array) => T,
): void {
  const again = decode(encode(decoded));
  if (isDeepStrictEqual(plain(again), plain(decoded))) return;
  throw new RoundTripError(`${shown(decoded)} was read back as ${shown(again)}`);
}

/** Normalizes a value so that byte arrays compare by content, whatever their class or buffer. */
function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return `bytes:${Buffer.from(value).toString("hex")}`;
  if (Array.isArray(value)) return value.map(plain);
  if (value instanceof Map)
    return new Map([...value].map(([key, held]) => [plain(key), plain(held)]));
  if (typeof value !== "object" || value === null) return value;
  const entries = Object.entries(value).filter(([, held]) => held !== undefined);
  return Object.fromEntries(entries.map(([key, held]) => [key, plain(held)]));
}

function shown(value: unknown): string {
  const text = JSON.stringify(plain(value), (_, held) =>
    typeof held === "bigint" ? `${held}n` : held,
  );
  return text.slice(0, 300);
}
