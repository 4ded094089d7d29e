import { EngineError } from "../../../base/errors.ts";
import type { LeaseGrantCommand, SessionMark } from "../../../wire/codec/kv-command.ts";
import { LEASE_KEYS_MOST, LEASE_TTL_MS_MAX, SESSION_TTL_MS_MIN } from "./bounds.ts";
import { isAlias, OWN_LEASE_IDS_FROM } from "./lease.ts";
import type { LeaseTable } from "./lease-table.ts";

/** Rejects an invalid grant before it enters the log, naming the violated limit. */
export function checkLeaseGrant({ id, ttlMs, session, ...others }: LeaseGrantCommand): void {
  const { alias, keysMax = 1 } = others;
  if (id !== 0 || alias !== undefined) checkNamedLease(id, alias);
  checkTtl(ttlMs);
  if (keysMax < 1 || keysMax > LEASE_KEYS_MOST) {
    refuse(`a lease can have from 1 to ${LEASE_KEYS_MOST} keys, not ${keysMax}`);
  }
  if (session && ttlMs < SESSION_TTL_MS_MIN) {
    refuse(`a session must live for at least ${SESSION_TTL_MS_MIN} ms, got ${ttlMs}`);
  }
}

/** Validates a command's lease reference: an ID or an alias. */
export function checkNamedLease(id: number, alias: bigint | undefined): void {
  if (alias === undefined) return checkLeaseId(id);
  if (id !== 0) refuse(`a lease is named by its id (${id}) or by an alias (${alias}), not by both`);
  if (!isAlias(alias)) refuse(`invalid lease alias ${alias}: must be negative or at least 2^52`);
}

/** Validates a lease ID given by a client. */
export function checkLeaseId(id: number): void {
  if (Number.isInteger(id) && id >= 1 && id < OWN_LEASE_IDS_FROM) return;
  refuse(`${id} is not a lease id; ids range from 1 to 2^52 - 1`);
}

/** Validates the TTL of a lease or put. A put's TTL of 0 (no expiry) must not be passed here. */
export function checkTtl(ttlMs: number): void {
  if (Number.isInteger(ttlMs) && ttlMs >= 1 && ttlMs <= LEASE_TTL_MS_MAX) return;
  refuse(`a time to live must be from 1 to ${LEASE_TTL_MS_MAX} ms (ten years), got ${ttlMs}`);
}

/** Validates a write's session ID and sequence numbers, which make it safe to retry. */
export function checkSessionMark({ id, sequence, acknowledged }: SessionMark): void {
  checkLeaseId(id);
  if (sequence < 1) refuse("session writes are counted from 1, but this one has sequence 0");
  if (acknowledged < sequence) return;
  refuse(
    `write ${sequence} of session ${id} acknowledges results up to ${acknowledged}, but it ` +
      "can only acknowledge earlier writes",
  );
}

/**
 * Throws `RATE_LIMITED` if there are already `leasesMax` leases. The implicit leases of puts with a
 * TTL do not count, since each key has at most one. `origin` says which member has set the limit.
 */
export function checkLeaseLimit(leases: LeaseTable, leasesMax: number, origin = ""): void {
  if (leases.grantedCount < leasesMax) return;
  throw new EngineError(
    "RATE_LIMITED",
    `there are ${leases.grantedCount} leases, leasesMax = ${leasesMax}${origin}; revoke some, ` +
      "or wait for some to expire",
  );
}

function refuse(message: string): never {
  throw new EngineError("INVALID_REQUEST", message);
}
