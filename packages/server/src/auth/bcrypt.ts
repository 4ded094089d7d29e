import { timingSafeEqual } from "node:crypto";
import { nodeClock } from "@d-engine/storage";

/**
 * Checks passwords against the bcrypt hashes of users that were restored from etcd. Node.js has no
 * bcrypt, and d-engine never creates such a hash: a new password gets scrypt.
 */

/** `$2a$COST$`, then 16 bytes of salt and 23 of hash in bcrypt's base64. */
const syntax = /^\$2[aby]\$(\d\d)\$([./A-Za-z\d]{22})([./A-Za-z\d]{31})$/;
const costMin = 4;
/** Each step doubles the work. This cost takes seconds, while all other logins wait. */
const costMax = 16;
/** Rounds between yields to the event loop, which take about 2 ms. */
const roundsPerTurn = 16;
/** Blowfish's state is 18 round keys, followed by four boxes of 256 words. */
const roundKeys = 18;
const stateWords = roundKeys + 4 * 256;

/** Whether `stored` is a bcrypt hash that `bcryptMatches` can check. */
export function isUsableBcrypt(stored: Uint8Array): boolean {
  return parse(stored) !== undefined;
}

export async function bcryptMatches(password: Uint8Array, stored: Uint8Array): Promise<boolean> {
  const parsed = parse(stored);
  if (parsed === undefined) return false;
  const key = cycledWords(Uint8Array.of(...password, 0), roundKeys);
  const salt = cycledWords(parsed.salt, roundKeys);
  const state = initialState();
  expand(state, key, salt);
  for (let round = 1; round <= 2 ** parsed.cost; round++) {
    expand(state, key, noSalt);
    expand(state, salt, noSalt);
    if (round % roundsPerTurn === 0) await new Promise<void>((done) => nodeClock.defer(done));
  }
  const text = Buffer.from("OrpheanBeholderScryDoubt");
  for (let at = 0; at < text.length; at += 8) {
    const block = cycledWords(text.subarray(at), 2);
    for (let pass = 0; pass < 64; pass++) encrypt(state, block);
    text.writeInt32BE(block[0]!, at);
    text.writeInt32BE(block[1]!, at + 4);
  }
  return timingSafeEqual(text.subarray(0, parsed.hash.length), parsed.hash);
}

function parse(stored: Uint8Array) {
  const [, digits, salt, hash] = syntax.exec(Buffer.from(stored).toString("latin1")) ?? [];
  const cost = Number(digits);
  if (salt === undefined || hash === undefined || cost < costMin || cost > costMax)
    return undefined;
  return { cost, salt: decode(salt), hash: decode(hash) };
}

const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";

/** bcrypt's base64 puts its two signs before the letters instead of after them. */
function decode(text: string): Buffer {
  const usual = Array.from(text, (char) => `${letters}+/`[`./${letters}`.indexOf(char)]);
  return Buffer.from(usual.join(""), "base64");
}

/** Reads big-endian words, starting over whenever the bytes run out. */
function cycledWords(bytes: Uint8Array, count: number): Int32Array {
  const filled = Buffer.alloc(4 * count, bytes);
  return Int32Array.from({ length: count }, (_, at) => filled.readInt32BE(4 * at));
}

const noSalt = new Int32Array(4);

/** Blowfish's key schedule, with the first four words of `salt` mixed into the blocks in turn. */
function expand(state: Int32Array, key: Int32Array, salt: Int32Array): void {
  for (let at = 0; at < roundKeys; at++) state[at]! ^= key[at]!;
  const block = new Int32Array(2);
  for (let at = 0; at < stateWords; at += 2) {
    block[0]! ^= salt[at & 2]!;
    block[1]! ^= salt[(at & 2) + 1]!;
    encrypt(state, block);
    state[at] = block[0]!;
    state[at + 1] = block[1]!;
  }
}

function encrypt(state: Int32Array, block: Int32Array): void {
  let left = block[0]! ^ state[0]!;
  let right = block[1]!;
  for (let round = 1; round < roundKeys - 1; round += 2) {
    right ^= scramble(state, left) ^ state[round]!;
    left ^= scramble(state, right) ^ state[round + 1]!;
  }
  block[0] = right ^ state[roundKeys - 1]!;
  block[1] = left;
}

function scramble(state: Int32Array, word: number): number {
  const first = state[roundKeys + (word >>> 24)]!;
  const second = state[roundKeys + 256 + ((word >>> 16) & 255)]!;
  const third = state[roundKeys + 512 + ((word >>> 8) & 255)]!;
  return (((first + second) ^ third) + state[roundKeys + 768 + (word & 255)]!) | 0;
}

let piWords: Int32Array | undefined;

/** Blowfish starts from the fraction of pi, which is computed here with Machin's formula. */
function initialState(): Int32Array {
  if (piWords === undefined) {
    const spareBits = 64n;
    const one = 1n << (BigInt(32 * stateWords) + spareBits);
    const pi = 16n * arccot(5n, one) - 4n * arccot(239n, one);
    const fraction = (pi >> spareBits).toString(16).slice(1);
    piWords = cycledWords(Buffer.from(fraction, "hex"), stateWords);
  }
  return piWords.slice();
}

/** The arc cotangent of `x`, as a multiple of `1 / one`. */
function arccot(x: bigint, one: bigint): bigint {
  let sum = 0n;
  for (let power = one / x, n = 1n; power !== 0n; power /= -x * x, n += 2n) sum += power / n;
  return sum;
}
