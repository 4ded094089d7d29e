import { CodecError } from "../../../wire/codec/codec-error.ts";
import { decodeIdentity } from "../../../wire/codec/identity.ts";
import { keyToString } from "../../../wire/codec/key-string.ts";
import type { PlainPut } from "../plain-put.ts";
import { lowestByte } from "../prefix-range.ts";
import type { Access } from "./access.ts";
import type { AuthState } from "./auth-state.ts";

/**
 * Fast path that recognizes and authorizes a put with a user identity and no options, with minimal
 * allocation. With authentication on, nearly all commands have this form. All other commands, and
 * puts that are denied, take the general path, which gives the same result.
 *
 * Layout: a `PlainPut`, then field 103 with a one-byte length, and nothing else.
 */
export class NamedPut {
  readonly #plainPut: PlainPut;
  /** Caches the last writer, since most commands come from a few users. */
  #identity: Uint8Array = new Uint8Array(0);
  #auth: AuthState | undefined;
  #access: Access | undefined;

  constructor(plainPut: PlainPut) {
    this.#plainPut = plainPut;
  }

  /** If `bytes` is an authorized put without options, parses it and returns the put's bytes. */
  allowed(bytes: Uint8Array, auth: AuthState): Uint8Array | undefined {
    const end = endOfFirst(bytes);
    const isNamed =
      bytes[end] === identityTag[0] &&
      bytes[end + 1] === identityTag[1] &&
      end + 3 + (bytes[end + 2] ?? 0) === bytes.length;
    if (!isNamed) return undefined;
    const access = this.#accessOf(bytes, end + 3, auth);
    if (access === undefined) return undefined;
    const put = bytes.subarray(0, end);
    if (!this.#plainPut.read(put)) return undefined;
    if (access.root) return put;
    const { keyFrom, keyTo } = this.#plainPut;
    const from = keyToString(put, keyFrom, keyTo);
    return access.mayWrite({ from, to: from + lowestByte }) ? put : undefined;
  }

  #accessOf(bytes: Uint8Array, from: number, auth: AuthState): Access | undefined {
    if (this.#auth === auth && endsWith(bytes, from, this.#identity)) return this.#access;
    this.#identity = bytes.slice(from);
    this.#auth = auth;
    this.#access = accessOf(this.#identity, auth);
    return this.#access;
  }
}

/** Returns `undefined` for an invalid identity; the slow path then reports the error. */
function accessOf(identity: Uint8Array, auth: AuthState): Access | undefined {
  try {
    const found = auth.accessFor(decodeIdentity(identity));
    return "code" in found ? undefined : found;
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    return undefined;
  }
}

/** The encoded tag of field 103. */
const identityTag = [0xba, 0x06] as const;
const insertTag = 0x0a;

/** Returns the end of the first field if it is an insert of valid length, or `bytes.length`. */
function endOfFirst(bytes: Uint8Array): number {
  if (bytes[0] !== insertTag) return bytes.length;
  let length = 0;
  for (let at = 1; at < 5; at++) {
    const byte = bytes[at];
    if (byte === undefined) break;
    length |= (byte & 0x7f) << (7 * (at - 1));
    if (byte < 0x80) return Math.min(at + 1 + length, bytes.length);
  }
  return bytes.length;
}

function endsWith(bytes: Uint8Array, from: number, end: Uint8Array): boolean {
  if (bytes.length - from !== end.length) return false;
  for (let i = 0; i < end.length; i++) if (bytes[from + i] !== end[i]) return false;
  return true;
}
