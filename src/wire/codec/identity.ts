import { bytesFieldSize, flagSize, writeBytesField, writeFlag } from "./fields.ts";
import { keyToString, stringToKey } from "./key-string.ts";
import type { Identity } from "./kv-command.ts";
import { Reader } from "./reader.ts";
import { uintFieldSize } from "./wire-type.ts";
import type { Writer } from "./writer.ts";

/** Encoded size of a `d_engine.client.Identity`, field 103 of `WriteCommand`. */

export function identitySize({ user, epoch, local }: Identity): number {
  return bytesFieldSize(stringToKey(user)) + uintFieldSize(epoch) + flagSize(local);
}

export function writeIdentity(writer: Writer, identity: Identity): void {
  writeBytesField(writer, 0x0a, stringToKey(identity.user));
  writer.uint64Field(0x10, identity.epoch, "Identity.epoch");
  writeFlag(writer, 0x18, identity.local);
}

/**
 * Decodes a standalone `Identity` message.
 *
 * @throws CodecError for malformed bytes
 */
export function decodeIdentity(bytes: Uint8Array): Identity {
  return readIdentity(new Reader(bytes), undefined);
}

/** Reads an identity, merging it into `first` if the field occurred before. */
export function readIdentity(reader: Reader, first: Identity | undefined): Identity {
  let { user, epoch, local } = first ?? emptyIdentity;
  while (reader.hasMore()) {
    const tag = reader.tag("Identity");
    if (tag === 0x0a) user = keyToString(reader.byteField("Identity.user"));
    else if (tag === 0x10) epoch = reader.uint64("Identity.epoch");
    else if (tag === 0x18) local = reader.flag("Identity.local");
    else reader.skipUnknown("Identity", tag, tag >>> 3 <= 3);
  }
  return { user, epoch, local };
}

const emptyIdentity: Identity = { user: "", epoch: 0, local: false };
