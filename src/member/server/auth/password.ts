import { randomBytes, type ScryptOptions, timingSafeEqual } from "node:crypto";
import { EngineError } from "../../../base/errors.ts";
import { scrypt } from "../../../platform/threads/compute.ts";
import { bcryptMatches, isUsableBcrypt } from "./bcrypt.ts";

/**
 * Layout of a stored password hash (52 bytes): version 1, log2 of the cost, block size,
 * parallelism, 16 bytes of salt, 32 bytes of scrypt output.
 */
const version = 1;
const costLog2 = 14;
const blockSize = 8;
const parallelism = 1;
const saltBytes = 16;
const hashBytes = 32;
const headBytes = 4;

/** Maximum password length in bytes. Longer passwords take longer to hash. */
export const PASSWORD_BYTES_MAX = 1_024;

/** Hashing occupies a thread for tens of milliseconds. */
export async function hashPassword(password: string): Promise<Uint8Array> {
  const bytes = Buffer.from(password);
  if (bytes.length === 0 || bytes.length > PASSWORD_BYTES_MAX) {
    const message = `password must be 1 to ${PASSWORD_BYTES_MAX} bytes, got ${bytes.length}`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  const salt = randomBytes(saltBytes);
  const head = Uint8Array.of(version, costLog2, blockSize, parallelism);
  const hash = await derive(bytes, salt, { N: 2 ** costLog2, r: blockSize, p: parallelism });
  return Buffer.concat([head, salt, hash]);
}

/** `stored` comes from `hashPassword`, or is the bcrypt hash of a user restored from etcd. */
export async function passwordMatches(password: string, stored: Uint8Array): Promise<boolean> {
  const [storedVersion, log2 = 0, r = 0, p = 0] = stored;
  const bytes = Buffer.from(password);
  // etcd hashes an empty password too, but here it never logs in.
  if (isUsableBcrypt(stored)) return bytes.length > 0 && (await bcryptMatches(password, stored));
  if (storedVersion !== version || stored.length !== headBytes + saltBytes + hashBytes)
    return false;
  if (bytes.length > PASSWORD_BYTES_MAX || log2 > costLog2 + 4 || r > 2 * blockSize || p > 4)
    return false;
  const salt = stored.subarray(headBytes, headBytes + saltBytes);
  const hash = await derive(bytes, salt, { N: 2 ** log2, r, p });
  return timingSafeEqual(hash, stored.subarray(headBytes + saltBytes));
}

function derive(password: Uint8Array, salt: Uint8Array, cost: ScryptOptions): Promise<Buffer> {
  return scrypt(password, salt, hashBytes, { ...cost, maxmem: 512 * 1024 * 1024 });
}
