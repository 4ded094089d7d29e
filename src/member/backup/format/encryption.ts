/*
 * An encrypted backup or piece is a header of 80 bytes, followed by chunks:
 *
 *     "dengenc2" | salt (16) | key check (16) | random (16) | name hash (16) | header hash (8)
 *     up to 64 KiB of the content, encrypted with AES-256-GCM | tag (16)
 *
 * scrypt derives a master key and the key check from the secret and the salt. It is too slow to run
 * for every piece, so objects share a salt, and each one's cipher key is the HMAC-SHA-256 of its
 * random bytes and name hash under the master key. That also authenticates the name. Both hashes
 * are the first bytes of a SHA-256.
 *
 * The key check tells a wrong secret from damaged chunks, and the header hash tells it from a
 * damaged header. A chunk's nonce is its number (11 bytes, big-endian) and a byte that is 1 for the
 * last chunk, as in the STREAM construction, so chunks cannot be reordered, repeated or cut off
 * unnoticed.
 *
 * Version 0.3.0 wrote "dengenc1". It has neither random bytes nor a name hash, and its cipher key is
 * the master key.
 */
import { createCipheriv, createDecipheriv, createHash, createHmac, randomBytes } from "node:crypto";
import { EngineError } from "../../../base/errors.ts";
import type { BackupKey } from "./backup-key.ts";
import { byStart, chained, type Pieces } from "./by-start.ts";
import { corrupt } from "./corrupt.ts";
import { inBlocks } from "./in-blocks.ts";

const [oldMagic, magic] = ["dengenc1", "dengenc2"];
const [saltEnd, checkEnd, randomEnd, nameEnd, hashBytes] = [24, 40, 56, 72, 8];
const [plainBytes, tagBytes] = [64 * 1024, 16];

/** Whether a file that starts with these bytes is an encrypted backup. */
export function startsEncrypted(start: Buffer): boolean {
  return [oldMagic, magic].includes(start.toString("latin1", 0, magic.length));
}

/** Encrypts the content of the object `name`. */
export async function* encrypted(
  pieces: Pieces,
  key: BackupKey,
  name: string,
): AsyncGenerator<Uint8Array> {
  const { salt, check, master } = await key.forWriting();
  const own = Buffer.concat([randomBytes(randomEnd - checkEnd), nameHash(name)]);
  const head = Buffer.concat([Buffer.from(magic), salt, check, own]);
  yield Buffer.concat([head, headerHash(head)]);
  const cipherKey = cipherKeyOf(master, head);
  let index = 0;
  for await (const { block, isLast } of inBlocks(chained(pieces), plainBytes)) {
    const cipher = createCipheriv("aes-256-gcm", cipherKey, nonceOf(index++, isLast));
    yield cipher.update(block);
    cipher.final();
    yield cipher.getAuthTag();
  }
}

/**
 * Yields each chunk after it has been authenticated. `shown` is the object's name in errors. If
 * `name` is given, the object must have been written under that name.
 *
 * @throws EngineError `INVALID_REQUEST` if the secret is wrong or empty, `DATA_CORRUPTION`
 */
export function decrypted(
  pieces: Pieces,
  key: BackupKey,
  shown: string,
  name?: string,
): AsyncGenerator<Uint8Array> {
  return byStart(pieces, async function* (start, all) {
    const headBytes = start.toString("latin1") === oldMagic ? checkEnd : nameEnd;
    const blocks = inBlocks(all, plainBytes + tagBytes, { firstBytes: headBytes + hashBytes });
    let cipherKey: Buffer | undefined;
    let index = 0;
    for await (const { block, isLast } of blocks) {
      if (cipherKey ? block.length < tagBytes : isLast) corrupt(shown, "is truncated");
      if (cipherKey === undefined) cipherKey = await keyOf(block, key, shown, name);
      else
        yield decryptedChunk(block, cipherKey, nonceOf(index++, isLast)) ?? damaged(shown, index);
    }
  });
}

function decryptedChunk(chunk: Buffer, cipherKey: Buffer, nonce: Buffer): Buffer | undefined {
  const decipher = createDecipheriv("aes-256-gcm", cipherKey, nonce);
  decipher.setAuthTag(chunk.subarray(-tagBytes));
  const plain = decipher.update(chunk.subarray(0, -tagBytes));
  try {
    decipher.final();
    return plain;
  } catch {
    return undefined;
  }
}

function damaged(shown: string, chunk: number): never {
  return corrupt(shown, `is damaged or truncated: chunk ${chunk} fails authentication`);
}

/** Like `decrypted`, but passes a stream that is not encrypted through unchanged. */
export function decryptedIfNeeded(
  pieces: Pieces,
  key: BackupKey,
  shown: string,
): AsyncGenerator<Uint8Array> {
  return byStart(pieces, (start, all) =>
    startsEncrypted(start) ? decrypted(all, key, shown) : all,
  );
}

async function keyOf(
  header: Buffer,
  key: BackupKey,
  shown: string,
  name: string | undefined,
): Promise<Buffer> {
  const head = Buffer.from(header.subarray(0, -hashBytes));
  if (!headerHash(head).equals(header.subarray(-hashBytes)) || !startsEncrypted(head)) {
    corrupt(shown, "has a damaged encryption header");
  }
  const isOld = head.length === checkEnd;
  const [salt, check] = [head.subarray(magic.length, saltEnd), head.subarray(saltEnd, checkEnd)];
  const master = await key.forReading(salt, check, isOld);
  if (master === undefined) {
    throw new EngineError(
      "INVALID_REQUEST",
      `${shown} is encrypted${key.canDecrypt ? " with a different key" : ""}; ` +
        "set D_ENGINE__BACKUP__KEY for a command, or pass backupKey in code, with the key that was " +
        "in use when it was taken. To change the key, pass both: [newKey, oldKey]",
    );
  }
  if (isOld) return master;
  if (name !== undefined && !nameHash(name).equals(head.subarray(randomEnd))) {
    corrupt(shown, "was written under another name");
  }
  return cipherKeyOf(master, head);
}

function cipherKeyOf(master: Buffer, head: Buffer): Buffer {
  return createHmac("sha256", master).update(head.subarray(checkEnd)).digest();
}

function nameHash(name: string): Buffer {
  return sha256(name).subarray(0, nameEnd - randomEnd);
}

function headerHash(head: Buffer): Buffer {
  return sha256(head).subarray(0, hashBytes);
}

function sha256(data: Buffer | string): Buffer {
  return createHash("sha256").update(data).digest();
}

function nonceOf(index: number, isLast: boolean): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeUIntBE(index, 5, 6);
  nonce[11] = isLast ? 1 : 0;
  return nonce;
}
