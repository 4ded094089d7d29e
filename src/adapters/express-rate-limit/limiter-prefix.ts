import type { EngineClient } from "../../client/api/engine-client.ts";
import { storeLocal } from "../store-local.ts";
import { warn } from "../warn.ts";

export interface Limiter {
  readonly windowMs: number;
  /** A number, or a function of the request. */
  readonly limit: unknown;
  /** Whether the program chose the prefix, in which case it may mean to share the counts. */
  readonly isPrefixGiven: boolean;
}

interface PrefixUse {
  readonly first: Limiter;
  hasWarned: boolean;
}

/** Bounds the memory spent on a program that makes a limiter for each of its users. */
const prefixesMax = 1_000;
const usesOf = storeLocal(() => new Map<string, PrefixUse>());

/**
 * Returns the prefix under which a new limiter counts. The first limiter of this process gets
 * `prefix` itself, which other processes and earlier versions use too. A different limiter gets a
 * prefix derived from its settings. One with the same settings shares the counts, because it may be
 * the same limiter created again, and a new count would let its clients past the limit.
 */
export function limiterPrefix(client: EngineClient, prefix: string, limiter: Limiter): string {
  const uses = usesOf(client);
  const use = uses.get(prefix);
  if (use === undefined) {
    if (uses.size < prefixesMax) uses.set(prefix, { first: limiter, hasWarned: false });
    return prefix;
  }
  const isSame =
    limiter.windowMs === use.first.windowMs &&
    (limiter.isPrefixGiven || limitOf(limiter) === limitOf(use.first));
  if (isSame && limiter.isPrefixGiven) return prefix;
  if (!use.hasWarned) {
    use.hasWarned = true;
    warn(
      `two rate limiters use the prefix ${JSON.stringify(prefix)}. They share their counts if ` +
        "they have the same settings, or if processes create them in different orders; give each " +
        'its own prefix, as in rateLimitStore(client, { prefix: "login/" })',
    );
  }
  return isSame ? prefix : `${prefix}${limitOf(limiter)}-per-${limiter.windowMs}ms/`;
}

function limitOf({ limit }: Limiter): string {
  return typeof limit === "function" ? "dynamic" : String(limit);
}
