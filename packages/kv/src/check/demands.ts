import type { TxnOperation, WriteCommand } from "@d-engine/codec";
import { needsStamp } from "./needs-stamp.js";

/** The requirements for proposing a command. */
export interface CommandDemands {
  /** The command depends on cluster time, so it needs the leader's timestamp. */
  readonly stamp: boolean;
  /** All members must support puts that keep their key's lease. */
  readonly keepLease: boolean;
  /** All members must support the features added for the etcd API. */
  readonly etcd: boolean;
  /** All members must support wall-clock expiry and count compares. Omitted if false. */
  readonly expiryOrCount?: true;
  /** All members must support the `unlimited` flag. Omitted if false. */
  readonly unlimited?: true;
  /** The command renews a lease, which a busy or full node must still admit. Omitted if false. */
  readonly isRenewal?: true;
}

export const NO_DEMANDS: CommandDemands = Object.freeze({
  stamp: false,
  keepLease: false,
  etcd: false,
});

export function demandsOf(command: WriteCommand): CommandDemands {
  const demands = {
    stamp: needsStamp(command),
    keepLease: hasPart(command, keepsLease),
    etcd: hasPart(command, needsEtcdSupport),
  };
  if (command.kind === "leaseKeepAlive") return { ...demands, isRenewal: true };
  if (hasPart(command, namesUnlimited)) return { ...demands, unlimited: true };
  return hasPart(command, usesExpiryOrCount) ? { ...demands, expiryOrCount: true } : demands;
}

/** Older builds cannot decode the field, whatever its value. */
function namesUnlimited(part: WriteCommand | TxnOperation): boolean {
  return (part.kind === "txn" || part.kind === "deleteRange") && part.unlimited !== undefined;
}

function keepsLease(part: WriteCommand | TxnOperation): boolean {
  return part.kind === "put" && part.keepLease === true;
}

function usesExpiryOrCount(part: WriteCommand | TxnOperation): boolean {
  if (part.kind === "put") return part.expiresAtMs !== undefined;
  return part.kind === "txn" && part.compares.some(({ target }) => target === "count");
}

function needsEtcdSupport(part: WriteCommand | TxnOperation): boolean {
  switch (part.kind) {
    case "begin":
      return true;
    case "put":
      return part.keepValue === true || part.leaseAlias !== undefined;
    case "range":
      return part.revision !== 0;
    case "txn":
      return part.compares.some(({ alias }) => alias !== undefined);
    case "leaseGrant":
      return part.alias !== undefined || part.keysMax !== undefined;
    case "auth":
      return part.etcd === true;
    case "leaseKeepAlive":
    case "leaseRevoke":
      return part.alias !== undefined;
    default:
      return false;
  }
}

function hasPart(
  command: WriteCommand | TxnOperation,
  isIt: (part: WriteCommand | TxnOperation) => boolean,
): boolean {
  if (isIt(command)) return true;
  if (command.kind !== "txn") return false;
  for (const part of command.success) if (hasPart(part, isIt)) return true;
  for (const part of command.failure) if (hasPart(part, isIt)) return true;
  return false;
}
