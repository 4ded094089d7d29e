import type { Compare, TxnCommand } from "./kv-command.ts";

/*
 * A claim travels in the `value` of a transaction's first compare that has no use for that field.
 * Older nodes ignore it there, whereas they would refuse a new field. The layout, little-endian:
 *
 *     1 byte    0xd7
 *     4 bytes   owner
 *     4 bytes   serial
 *     2 bytes   attemptMs
 */

/**
 * Says that the sender reads again and retries if the transaction fails. The leader may then fail it
 * to give another transaction its turn (rule: turns).
 */
export interface TurnClaim {
  /** Identifies the sender's process. A 32-bit number. */
  readonly owner: number;
  /** The same for all attempts of one transaction. A 32-bit number. */
  readonly serial: number;
  /** How long this attempt took before its commit. */
  readonly attemptMs: number;
}

const claimTag = 0xd7;
const claimBytes = 11;

/** Returns `txn` with the claim, or unchanged if it has no compare that can carry one. */
export function withTurnClaim(txn: TxnCommand, claim: TurnClaim): TxnCommand {
  const at = txn.compares.findIndex(({ target }) => target !== "value");
  if (at < 0) return txn;
  const value = new Uint8Array(claimBytes);
  value[0] = claimTag;
  putNumber(value, 1, 4, claim.owner);
  putNumber(value, 5, 4, claim.serial);
  putNumber(value, 9, 2, Math.min(Math.ceil(claim.attemptMs), 0xffff));
  const compares = txn.compares.slice();
  // Copying and then assigning keeps the objects' shapes, which the encoder is optimized for.
  const carrier = { ...compares[at]! };
  carrier.value = value;
  compares[at] = carrier;
  const claimed = { ...txn };
  claimed.compares = compares;
  return claimed;
}

export function carriesTurnClaim({ target, value }: Compare): boolean {
  return value.length === claimBytes && target !== "value" && value[0] === claimTag;
}

/** Reads the claim of a transaction, one of whose compares must carry it. */
export function turnClaimOf({ compares }: TxnCommand): TurnClaim {
  const { value } = compares.find(carriesTurnClaim)!;
  return {
    owner: numberAt(value, 1, 4),
    serial: numberAt(value, 5, 4),
    attemptMs: numberAt(value, 9, 2),
  };
}

function putNumber(bytes: Uint8Array, from: number, length: number, number: number): void {
  for (let at = 0; at < length; at++) bytes[from + at] = number >>> (8 * at);
}

function numberAt(bytes: Uint8Array, from: number, length: number): number {
  let number = 0;
  for (let at = length - 1; at >= 0; at--) number = number * 256 + bytes[from + at]!;
  return number;
}
