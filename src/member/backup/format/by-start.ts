export type Pieces = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

const startBytes = 8;

/** Yields what `convert` makes of a stream, given its first eight bytes. */
export async function* byStart(
  pieces: Pieces,
  convert: (start: Buffer, all: AsyncIterable<Uint8Array>) => AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const rest = chained(pieces);
  try {
    const first: Uint8Array[] = [];
    for (let bytes = 0; bytes < startBytes;) {
      const { done, value } = await rest.next();
      if (done) break;
      bytes += value.length;
      // The source may reuse a piece's buffer for the next piece.
      first.push(bytes < startBytes ? Buffer.from(value) : value);
    }
    yield* convert(Buffer.concat(first, startBytes), chained(first, rest));
  } finally {
    await rest.return();
  }
}

export async function* chained(...streams: Pieces[]): AsyncGenerator<Uint8Array, void> {
  for (const stream of streams) yield* stream;
}
