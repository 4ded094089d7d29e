import { CodecError } from "./codec-error.ts";
import type { Draft } from "./draft.ts";
import type { Reader } from "./reader.ts";
import type { Writer } from "./writer.ts";

/**
 * Encoded size of a lease alias, the ID that etcd clients use for a lease. An alias is any signed
 * 64-bit integer (`sfixed64`), so it is the only number that stays a `bigint` outside the codecs. 0
 * means no lease and is omitted.
 */

export function aliasSize(alias: bigint | undefined): number {
  return alias === undefined || alias === 0n ? 0 : presentAliasSize;
}

export function writeAlias(writer: Writer, tag: number, alias: bigint | undefined): void {
  if (alias !== undefined && alias !== 0n) writePresentAlias(writer, tag, alias);
}

/** Size of an alias field with explicit presence: one tag byte and eight value bytes. */
export const presentAliasSize = 9;

/** Throws `CodecError` if the alias does not fit in 64 bits. */
export function writePresentAlias(writer: Writer, tag: number, alias: bigint): void {
  if (BigInt.asIntN(64, alias) !== alias) {
    throw new CodecError("alias", `${alias} does not fit in 64 bits`);
  }
  writer.byte(tag);
  for (let shift = 0n; shift < 64n; shift += 8n) writer.byte(Number((alias >> shift) & 0xffn));
}

/** Treats an explicit 0, which no encoder writes, as an omitted field. */
export function readAlias<Name extends "alias" | "leaseAlias">(
  reader: Reader,
  command: Draft<{ readonly [Key in Name]?: bigint }>,
  name: Name,
): void {
  const alias = reader.signed64(name);
  if (alias === 0n) delete command[name];
  else command[name] = alias;
}
