/**
 * The HPACK Huffman code lengths (5 to 30 bits) as base-36 digits, for the 256 byte values and EOS
 * (RFC 7541, appendix B). The code is canonical, so the lengths determine it.
 */
const codeBits =
  "dnsssssssoussussssssssusssssssss6aacd68baa8b8666555666666678f6cad67777777777777777777777878djde6" +
  "f56565666577666567655677777fbedskmkkmmmnmnnnnnonoomnonnnnlmnmnnomlkmmnnlnmmolmnnllmlnmnnkmmmnmmn" +
  "qqkjmnmpqqqrrqopjlqrrqrollqqsrrrkoklmllnmmppooqnqrqqrrrrrsrrrrrqu";

const endOfString = 256;
/** The decoder reads four bits per step, looking up the next node and any completed byte. */
const stepBits = 4;
const steps = 1 << stepBits;

interface Decoding {
  readonly next: Int16Array;
  readonly emits: Int16Array;
  /** Nodes at which a string may end, after up to seven one-bits of padding. */
  readonly ends: Uint8Array;
}

let decoding: Decoding | undefined;

/** Decodes a Huffman-coded string as Latin-1. Returns `undefined` if the encoding is invalid. */
export function decodeHuffman(bytes: Buffer, from: number, to: number): string | undefined {
  decoding ??= buildDecoding();
  const { next, emits, ends } = decoding;
  // The shortest code has five bits.
  const out = Buffer.allocUnsafe(Math.ceil(((to - from) * 8) / 5));
  let length = 0;
  let node = 0;
  for (let at = from; at < to; at++) {
    const byte = bytes[at]!;
    for (const half of [byte >> stepBits, byte & (steps - 1)]) {
      const step = node * steps + half;
      node = next[step]!;
      if (node < 0) return undefined;
      const emitted = emits[step]!;
      if (emitted >= 0) out[length++] = emitted;
    }
  }
  return ends[node] === 1 ? out.toString("latin1", 0, length) : undefined;
}

function buildDecoding(): Decoding {
  const children = treeOf([...codeBits].map((bits) => Number.parseInt(bits, 36)));
  const size = children.length / 2;
  const next = new Int16Array(size * steps);
  const emits = new Int16Array(size * steps).fill(-1);
  for (let node = 0; node < size; node++) {
    for (let step = 0; step < steps; step++) {
      let at = node;
      for (let bit = stepBits - 1; bit >= 0 && at >= 0; bit--) {
        at = children[2 * at + ((step >> bit) & 1)]!;
        if (at > -2) continue;
        const symbol = -2 - at;
        // EOS must not appear in a string.
        at = symbol === endOfString ? -1 : 0;
        if (at === 0) emits[node * steps + step] = symbol;
      }
      next[node * steps + step] = at;
    }
  }
  const ends = new Uint8Array(size);
  for (let ones = 0, node = 0; ones < 8; ones++, node = children[2 * node + 1]!) ends[node] = 1;
  return { next, emits, ends };
}

/** Builds the code tree. Each child slot holds a node index, -2 - symbol, or -1 if unset. */
function treeOf(bits: readonly number[]): readonly number[] {
  const children = [-1, -1];
  const symbols = bits.map((_, symbol) => symbol).sort((a, b) => bits[a]! - bits[b]! || a - b);
  let code = 0;
  let length = 0;
  for (const symbol of symbols) {
    code <<= bits[symbol]! - length;
    length = bits[symbol]!;
    let node = 0;
    for (let bit = length - 1; bit > 0; bit--) {
      const child = 2 * node + ((code >> bit) & 1);
      if (children[child] === -1) {
        children[child] = children.length / 2;
        children.push(-1, -1);
      }
      node = children[child]!;
    }
    children[2 * node + (code & 1)] = -2 - symbol;
    code += 1;
  }
  return children;
}
