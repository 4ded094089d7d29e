/*
 * Checks passwords against the bcrypt hashes of users that were restored from etcd. d-engine never
 * creates such a hash: a new password gets scrypt.
 */
import { compare } from "bcryptjs";

/** `$2a$COST$`, then 16 bytes of salt and 23 of hash in bcrypt's base64. */
const syntax = /^\$2[aby]\$(\d\d)\$[./A-Za-z\d]{53}$/;
const costMin = 4;
/** Each step doubles the work. This cost takes seconds, while all other logins wait. */
const costMax = 16;

/** Whether `stored` is a bcrypt hash that `bcryptMatches` can check. */
export function isUsableBcrypt(stored: Uint8Array): boolean {
  const cost = Number(syntax.exec(Buffer.from(stored).toString("latin1"))?.[1]);
  return cost >= costMin && cost <= costMax;
}

/** Blocks the event loop for up to 100 ms at a time. `stored` must be usable. */
export async function bcryptMatches(password: string, stored: Uint8Array): Promise<boolean> {
  return await compare(password, Buffer.from(stored).toString("latin1"));
}
