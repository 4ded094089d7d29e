/*
 * A compressed backup is a gzip file with one member for each block of the backup. No snapshot can
 * begin like a gzip file, because 0x1f is not a valid tag in Protocol Buffers.
 */
import { Readable } from "node:stream";
import { promisify } from "node:util";
import { createGunzip, gzip } from "node:zlib";
import { byStart, type Pieces } from "./by-start.ts";
import { corrupt } from "./corrupt.ts";
import { inBlocks } from "./in-blocks.ts";

const blockBytes = 256 * 1024;
/** After a block that has not shrunk by a tenth, this many are stored as they are. */
const storedBlocks = 15;

const gzipped = promisify(gzip);

export function startsCompressed(start: Uint8Array): boolean {
  return start[0] === 0x1f && start[1] === 0x8b;
}

/** Compresses a backup on the thread pool. One that fits in a single block stays as it is. */
export async function* compressed(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let [isFirst, toStore] = [true, 0];
  for await (const { block, isLast } of inBlocks(pieces, blockBytes)) {
    if (isFirst && isLast) return yield block;
    isFirst = false;
    const member = await gzipped(block, {
      level: toStore > 0 ? 0 : 1,
      chunkSize: blockBytes + 1_024,
    });
    if (toStore > 0) toStore--;
    else if (member.length > 0.9 * block.length) toStore = storedBlocks;
    yield member;
  }
}

/**
 * Decompresses a backup, and passes any other stream through. `shown` is its name in errors.
 *
 * @throws EngineError `DATA_CORRUPTION`, and the errors of `pieces`
 */
export function decompressedIfNeeded(pieces: Pieces, shown: string): AsyncGenerator<Uint8Array> {
  return byStart(pieces, (start, all) => (startsCompressed(start) ? inflated(all, shown) : all));
}

async function* inflated(pieces: AsyncIterable<Uint8Array>, shown: string) {
  const gunzip = createGunzip({ chunkSize: 64 * 1024 });
  const input = Readable.from(copies(pieces), { objectMode: false });
  const closed = new Promise((resolve) => input.once("close", resolve));
  input.on("error", (error) => gunzip.destroy(error)).pipe(gunzip);
  try {
    yield* gunzip as AsyncIterable<Uint8Array>;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (error === input.errored || !code?.startsWith("Z_")) throw error;
    corrupt(shown, `is damaged or truncated: ${message}`);
  } finally {
    input.destroy();
    await closed;
  }
}

/** A stream reads ahead, and the source may reuse a piece's buffer for the next piece. */
async function* copies(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  for await (const piece of pieces) yield Buffer.from(piece);
}
