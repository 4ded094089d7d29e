import type { ExpireCommand, WriteCommand } from "@d-engine/codec";
import { assertNever } from "@d-engine/core";
import { problemOf } from "../auth/apply-auth.js";
import { EXPIRE_LEASES_MAX } from "../leases/bounds.js";
import { checkLeaseGrant, checkNamedLease, checkSessionMark } from "../leases/check-lease.js";
import type { KvLimits } from "../limits.js";
import { checkPut } from "./check-put.js";
import { checkKey, checkSpan, checkValue, refuse } from "./check-sizes.js";
import { checkTxn } from "./check-txn.js";
import { needsStamp } from "./needs-stamp.js";

/**
 * Rejects a command that must not enter the log, whatever its source: sizes or numbers out of
 * range, self-contradictory transactions, and time-dependent commands without the leader's
 * timestamp. Throws `INVALID_REQUEST` naming the field, its size and the limit.
 */
export function checkCommand(command: WriteCommand, limits: KvLimits): void {
  if (command.mark !== undefined) checkSessionMark(command.mark);
  checkOperation(command, limits);
  if (command.stampMs === undefined && needsStamp(command)) {
    refuse(`this ${command.kind} command needs the leader's timestamp`);
  }
}

function checkOperation(command: WriteCommand, limits: KvLimits): void {
  switch (command.kind) {
    case "put":
      checkPut(command, limits);
      return;
    case "delete":
      checkKey(command.key.length, limits);
      return;
    case "compareAndSwap":
      checkKey(command.key.length, limits);
      checkValue("expected value", command.expected?.length ?? 0, limits);
      checkValue("new value", command.value.length, limits);
      return;
    case "txn":
      checkTxn(command, limits);
      return;
    case "deleteRange":
      checkSpan(command, limits);
      return;
    case "leaseGrant":
      checkLeaseGrant(command);
      return;
    case "leaseKeepAlive":
    case "leaseRevoke":
      checkNamedLease(command.id, command.alias);
      return;
    case "compact":
      if (command.revision === 0) refuse("cannot compact revision 0; use 1 or higher");
      return;
    case "expire":
      checkExpire(command);
      return;
    case "time":
    case "begin":
      return;
    case "auth": {
      const problem = problemOf(command);
      if (problem !== undefined) refuse(problem);
      return;
    }
    default:
      assertNever(command);
  }
}

function checkExpire({ leases }: ExpireCommand): void {
  if (leases.length <= EXPIRE_LEASES_MAX) return;
  refuse(`the expire command has ${leases.length} leases; the limit is ${EXPIRE_LEASES_MAX}`);
}
