import { buffer } from "node:stream/consumers";
import type { BackupSource } from "../format/backup-file.ts";
import type { BackupKey } from "../format/backup-key.ts";
import { decrypted, encrypted } from "../format/encryption.ts";
import { framed, unframed } from "../format/piece-format.ts";
import type { BackupTarget } from "./backup-target.ts";

interface Named {
  readonly name: string;
  readonly isEncrypted: boolean;
}

/**
 * Returns a source that reads an object from `target`, and decrypts it with `key` if necessary.
 * Only an object that the user has named may have been renamed.
 */
export function backupSource(
  target: BackupTarget,
  { name, isEncrypted }: Named,
  key: BackupKey,
  mayBeRenamed = false,
): BackupSource {
  const shown = target.describe(name);
  const read = () =>
    isEncrypted
      ? decrypted(target.read(name), key, shown, mayBeRenamed ? undefined : name)
      : target.read(name);
  return { name: shown, isEncrypted, read };
}

/** Stores about `bytes` bytes, and encrypts them if the name says so. */
export function writeObject(
  target: BackupTarget,
  { name, isEncrypted }: Named,
  key: BackupKey,
  content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  bytes: number,
): Promise<void> {
  const plain = async function* () {
    yield* content;
  };
  return target.write(name, isEncrypted ? encrypted(content, key, name) : plain(), bytes);
}

/** Stores a piece or a start. The body of a start is empty. */
export function writePiece(
  target: BackupTarget,
  piece: Named,
  key: BackupKey,
  body: Uint8Array,
): Promise<void> {
  return writeObject(target, piece, key, framed(body, piece.name), body.length);
}

/** Resolves to the verified body of a piece or a start. */
export async function readPiece(
  target: BackupTarget,
  piece: Named,
  key: BackupKey,
): Promise<Uint8Array> {
  const source = backupSource(target, piece, key);
  return unframed(await buffer(source.read()), piece.name, source.name);
}
