export interface Block {
  /** Valid only until the next block is requested, because all blocks share one buffer. */
  readonly block: Buffer;
  readonly isLast: boolean;
}

/** A stream that is longer than this gets a buffer for a whole block. */
const shortBytes = 128 * 1024;

/**
 * Regroups a stream into blocks of `bytes`, of which the first has `firstBytes`, which must not be
 * more. The last block may be shorter, and is empty only if the stream is.
 */
export async function* inBlocks(
  pieces: AsyncIterable<Uint8Array>,
  bytes: number,
  firstBytes = bytes,
): AsyncGenerator<Block> {
  // Most streams are far shorter than a block, so the buffer grows as needed.
  let buffer = Buffer.alloc(0);
  let [filled, wanted] = [0, firstBytes];
  for await (const piece of pieces) {
    for (let at = 0; at < piece.length; ) {
      if (filled === wanted) {
        yield { block: buffer.subarray(0, filled), isLast: false };
        [filled, wanted] = [0, bytes];
      }
      const taken = piece.subarray(at, at + wanted - filled);
      if (filled + taken.length > buffer.length) {
        const needed = filled + taken.length;
        const larger = Buffer.allocUnsafe(
          needed > shortBytes ? bytes : Math.min(bytes, 4 * needed),
        );
        buffer.copy(larger, 0, 0, filled);
        buffer = larger;
      }
      buffer.set(taken, filled);
      filled += taken.length;
      at += taken.length;
    }
  }
  yield { block: buffer.subarray(0, filled), isLast: true };
}
