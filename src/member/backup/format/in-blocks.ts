export interface Block {
  /** Valid only until the next block is requested, because all blocks share one buffer. */
  readonly block: Buffer;
  readonly isLast: boolean;
}

/**
 * Regroups a stream into blocks of `bytes`, of which the first has `firstBytes`, which must not be
 * more. The last block may be shorter, and is empty only if the stream is. The buffer is no larger
 * than `expectedBytes` until it must be, since large buffers bring the next garbage collection nearer.
 * `bytesOf` can make later blocks larger.
 */
export async function* inBlocks(
  pieces: AsyncIterable<Uint8Array>,
  bytes: number,
  { firstBytes = bytes, expectedBytes = bytes, bytesOf = (_block: number) => bytes } = {},
): AsyncGenerator<Block> {
  let buffer = Buffer.allocUnsafe(Math.min(bytes, expectedBytes));
  let [filled, wanted, blocks] = [0, firstBytes, 0];
  for await (const piece of pieces) {
    for (let at = 0; at < piece.length;) {
      if (filled === wanted) {
        yield { block: buffer.subarray(0, filled), isLast: false };
        [filled, wanted] = [0, bytesOf(++blocks)];
      }
      const taken = piece.subarray(at, at + wanted - filled);
      if (filled + taken.length > buffer.length)
        buffer = Buffer.concat([buffer], Math.max(bytes, wanted));
      buffer.set(taken, filled);
      filled += taken.length;
      at += taken.length;
    }
  }
  yield { block: buffer.subarray(0, filled), isLast: true };
}
