/*
 * The key of an entry is its store's prefix followed by its name. A name that cannot be stored that
 * way is hashed: its key is the prefix, the byte 0xff and the SHA-256 of the name. No text contains
 * that byte in UTF-8, so the two forms never collide.
 */
import { createHash } from "node:crypto";
import type { PrefixClaim } from "./prefix-claims.ts";

const hashMark = 0xff;
const keyBytesMax = 4096;
const loneSurrogate = /\p{Surrogate}/u;

/** Whether `key` exceeds the engine's default limit. */
export function isLong(key: string): boolean {
  return Buffer.byteLength(key) > keyBytesMax;
}

/** Whether the engine accepts `key` with its default limits. */
export function isStorable(key: string): boolean {
  return key !== "" && !isLong(key) && !loneSurrogate.test(key);
}

/** Whether `key`, which starts with the claimed prefix, belongs to a store with a longer one. */
export function isNested({ nested }: PrefixClaim, key: string): boolean {
  return nested.some((prefix) => key.startsWith(prefix));
}

/** Returns the key for `name`: a string in the plain form, or bytes if the name is hashed. */
export function keyOf(claim: PrefixClaim, name: string): string | Uint8Array {
  const key = claim.prefix + name;
  return isStorable(key) && !isNested(claim, key) ? key : hashedKey(claim.prefix, name);
}

export function hashedKey(prefix: string, name: string): Uint8Array {
  // UTF-16 keeps lone surrogates distinct.
  const hash = createHash("sha256").update(String(name), "utf16le").digest("base64url");
  return Buffer.concat([hashedPrefix(prefix), Buffer.from(hash)]);
}

/** Returns what all hashed keys under `prefix` start with. */
export function hashedPrefix(prefix: string): Uint8Array {
  return Buffer.concat([Buffer.from(prefix), Uint8Array.of(hashMark)]);
}
