import type { EngineClient } from "../client/api/engine-client.ts";
import { recipesRoot } from "../coordination/recipe-keys.ts";
import { storeLocal } from "./store-local.ts";
import { warn } from "./warn.ts";

/** A key prefix that an adapter in this process uses. */
export interface PrefixClaim {
  readonly prefix: string;
  /** The adapter, as warnings name it. */
  readonly owner: string;
  /** The claim that this one subdivides, as a Keyv namespace does with the prefix of its store. */
  readonly parent: PrefixClaim | undefined;
  /** Longer prefixes that start with `prefix` and belong to other stores. Grows over time. */
  readonly nested: string[];
  /** The prefixes that subdivide this one. Grows over time. */
  readonly parts: string[];
}

/** Bounds the memory and time spent on a program that makes a prefix for each of its users. */
const claimsMax = 1_000;

const claimsOf = storeLocal(() => {
  return new Map([[recipesRoot, newClaim(recipesRoot, "d-engine/coordination", undefined)]]);
});

/**
 * Records that `owner` uses `prefix`, and warns if that overlaps with another store. Prefixes are
 * not stored, so only the stores of this process are known.
 */
export function claimPrefix(
  client: EngineClient,
  prefix: string,
  owner: string,
  parent?: PrefixClaim,
): PrefixClaim {
  const claims = claimsOf(client);
  const known = claims.get(prefix);
  if (known !== undefined) {
    if (known.owner !== owner) {
      const both = `${known.owner} and ${owner} both use the prefix ${JSON.stringify(prefix)}`;
      warn(`${both}, so they share their keys; give each its own prefix`);
    }
    return known;
  }
  const claim = newClaim(prefix, owner, parent);
  if (claims.size >= claimsMax) return claim;
  for (const other of claims.values()) {
    if (prefix.startsWith(other.prefix)) nest(other, claim);
    else if (other.prefix.startsWith(prefix)) nest(claim, other);
  }
  claims.set(prefix, claim);
  return claim;
}

function newClaim(prefix: string, owner: string, parent: PrefixClaim | undefined): PrefixClaim {
  return { prefix, owner, parent, nested: [], parts: [] };
}

function nest(outer: PrefixClaim, inner: PrefixClaim): void {
  (inner.parent === outer ? outer.parts : outer.nested).push(inner.prefix);
  // With different parents, the warning about the parents covers this overlap.
  if (inner.parent !== outer.parent) return;
  warn(
    `the prefix ${JSON.stringify(inner.prefix)} of ${inner.owner} starts with the prefix ` +
      `${JSON.stringify(outer.prefix)} of ${outer.owner}, so only a process that creates both ` +
      "can keep their keys apart; rename one so that neither starts with the other",
  );
}
