import type { TxnCommand } from "../../../wire/codec/kv-command.ts";
import { carriesTurnClaim } from "../../../wire/codec/turn-claim.ts";
import type { WriteCommand } from "../../../wire/codec/write-command.ts";
import {
  BASIC_LEVEL,
  ETCD_LEVEL,
  ETCD_PARITY_LEVEL,
  EXPIRY_LEVEL,
  KEEP_LEASE_LEVEL,
  KV_COMMANDS_LEVEL,
  rulesOf,
} from "../commands.ts";

/** The requirements for proposing a command. */
export interface CommandDemands {
  /** The command depends on cluster time, so it needs the leader's timestamp. */
  readonly stamp: boolean;
  /** The feature level that all members need for the command's operation. @internal */
  readonly level: number;
  /** The command renews a lease, which a busy or full node must still admit. Omitted if false. */
  readonly isRenewal?: true;
  /** All members must support puts that keep their key's lease. */
  readonly keepLease: boolean;
  /** All members must support the features added for the etcd API. */
  readonly etcd: boolean;
  /** All members must support wall-clock expiry and count compares. Omitted if false. */
  readonly expiryOrCount?: true;
  /** All members must support the `unlimited` flag. Omitted if false. */
  readonly unlimited?: true;
  /** The command, if it is a transaction that takes turns (rule: turns). @internal */
  readonly inTurn?: WriteCommand & TxnCommand;
}

export const NO_DEMANDS: CommandDemands = Object.freeze({
  stamp: false,
  level: BASIC_LEVEL,
  keepLease: false,
  etcd: false,
});

export const ENQUEUE_DEMANDS: CommandDemands = Object.freeze({
  ...NO_DEMANDS,
  level: KV_COMMANDS_LEVEL,
});

/** Nodes use only `level`. The four flags that follow from it remain for released programs. */
export function demandsOf(command: WriteCommand): CommandDemands {
  const rules = rulesOf(command);
  const level = rules.level(command);
  const stamp = rules.needsStamp(command);
  const [keepLease, etcd] = [level >= KEEP_LEASE_LEVEL, level >= ETCD_LEVEL];
  const takesTurns =
    command.kind === "txn" &&
    command.compares.some(carriesTurnClaim) &&
    command.failure.every(({ kind }) => kind === "range");
  const demands = takesTurns
    ? { stamp, level, keepLease, etcd, inTurn: command }
    : { stamp, level, keepLease, etcd };
  if (command.kind === "leaseKeepAlive") return { ...demands, isRenewal: true };
  if (level === ETCD_PARITY_LEVEL) return { ...demands, unlimited: true };
  return level === EXPIRY_LEVEL ? { ...demands, expiryOrCount: true } : demands;
}
