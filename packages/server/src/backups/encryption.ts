/*
 * An encrypted backup is a header of 48 bytes, followed by chunks:
 *
 *     "dengenc1" | salt (16) | key check (16) | first 8 bytes of the SHA-256 of these 40 bytes
 *     up to 64 KiB of the backup, encrypted with AES-256-GCM | tag (16)
 *
 * scrypt derives the cipher's key and the key check from the secret and the random salt. The key
 * check tells a wrong secret from damaged chunks, and the hash tells it from a damaged header. A
 * chunk's nonce is its number (11 bytes, big-endian) and a byte that is 1 for the last chunk, as in
 * the STREAM construction, so chunks cannot be reordered, repeated or cut off unnoticed.
 */
import { createCipheriv, createDecipheriv, createHash, randomBytes, scrypt } from "node:crypto";
import { EngineError } from "@d-engine/core";
import { corrupt } from "../snapshots/corrupt.js";
import { inBlocks } from "./in-blocks.js";

const magic = "dengenc1";
const [saltEnd, checkEnd, headerBytes] = [24, 40, 48];
const [plainBytes, tagBytes] = [64 * 1024, 16];
/** Needs 16 MiB. More passes make up for the modest memory. */
const scryptCost = { N: 2 ** 14, r: 8, p: 5 };

/** Whether a file that starts with these bytes is an encrypted backup. */
export function startsEncrypted(start: Buffer): boolean {
  return start.toString("latin1", 0, magic.length) === magic;
}

export async function* encrypted(
  pieces: AsyncIterable<Uint8Array>,
  secret: string,
): AsyncGenerator<Uint8Array> {
  const salt = randomBytes(saltEnd - magic.length);
  const { key, check } = await derive(secret, salt);
  const head = Buffer.concat([Buffer.from(magic), salt, check]);
  yield Buffer.concat([head, headerHash(head)]);
  let index = 0;
  for await (const { block, isLast } of inBlocks(pieces, plainBytes)) {
    const cipher = createCipheriv("aes-256-gcm", key, nonceOf(index++, isLast));
    yield cipher.update(block);
    cipher.final();
    yield cipher.getAuthTag();
  }
}

/**
 * Yields each chunk after it has been authenticated. `name` is the backup's name in errors.
 *
 * @throws EngineError `INVALID_REQUEST` if the secret is wrong or empty, `DATA_CORRUPTION`
 */
export async function* decrypted(
  pieces: AsyncIterable<Uint8Array>,
  secret: string,
  name: string,
): AsyncGenerator<Uint8Array> {
  let key: Buffer | undefined;
  let index = 0;
  for await (const { block, isLast } of inBlocks(pieces, plainBytes + tagBytes, headerBytes)) {
    if (key === undefined ? isLast : block.length < tagBytes) corrupt(name, "is truncated");
    if (key === undefined) {
      key = await keyOf(block, secret, name);
      continue;
    }
    const decipher = createDecipheriv("aes-256-gcm", key, nonceOf(index++, isLast));
    decipher.setAuthTag(block.subarray(-tagBytes));
    const plain = decipher.update(block.subarray(0, -tagBytes));
    try {
      decipher.final();
    } catch {
      corrupt(name, `is damaged or truncated: chunk ${index} fails authentication`);
    }
    yield plain;
  }
}

/** Like `decrypted`, but passes a stream that is not encrypted through unchanged. */
export async function* decryptedIfNeeded(
  pieces: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  secret: string,
  name: string,
): AsyncGenerator<Uint8Array> {
  const rest = chained(pieces);
  try {
    const first: Uint8Array[] = [];
    for (let bytes = 0; bytes < magic.length; ) {
      const { done, value } = await rest.next();
      if (done) break;
      bytes += value.length;
      // The source may reuse a piece's buffer for the next piece.
      first.push(bytes < magic.length ? Buffer.from(value) : value);
    }
    const all = chained(first, rest);
    yield* startsEncrypted(Buffer.concat(first, magic.length)) ? decrypted(all, secret, name) : all;
  } finally {
    await rest.return();
  }
}

async function* chained(
  ...streams: (AsyncIterable<Uint8Array> | Iterable<Uint8Array>)[]
): AsyncGenerator<Uint8Array, void> {
  for (const stream of streams) yield* stream;
}

async function keyOf(header: Buffer, secret: string, name: string): Promise<Buffer> {
  const isIntact = headerHash(header.subarray(0, checkEnd)).equals(header.subarray(checkEnd));
  if (!isIntact || !startsEncrypted(header)) corrupt(name, "has a damaged encryption header");
  if (secret !== "") {
    const { key, check } = await derive(secret, header.subarray(magic.length, saltEnd));
    if (check.equals(header.subarray(saltEnd, checkEnd))) return key;
  }
  throw new EngineError(
    "INVALID_REQUEST",
    `${name} is encrypted${secret === "" ? "" : " with a different key"}; ` +
      "set D_ENGINE__BACKUP__KEY for a command, or pass backupKey in code, with the key that was " +
      "in use when it was taken",
  );
}

function derive(secret: string, salt: Buffer): Promise<{ key: Buffer; check: Buffer }> {
  return new Promise((resolve, reject) => {
    scrypt(secret.normalize("NFC"), salt, 48, scryptCost, (error, bytes) => {
      if (error === null) resolve({ key: bytes.subarray(0, 32), check: bytes.subarray(32) });
      else reject(error);
    });
  });
}

function headerHash(head: Buffer): Buffer {
  return createHash("sha256")
    .update(head)
    .digest()
    .subarray(0, headerBytes - checkEnd);
}

function nonceOf(index: number, isLast: boolean): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeUIntBE(index, 5, 6);
  nonce[11] = isLast ? 1 : 0;
  return nonce;
}
