import type { TxnCommand } from "../../../wire/codec/kv-command.ts";
import { carriesTurnClaim } from "../../../wire/codec/turn-claim.ts";
import type { WriteCommand } from "../../../wire/codec/write-command.ts";
import { BASE_LEVEL, rulesOf } from "../commands.ts";

/** The requirements for proposing a command. */
export interface CommandDemands {
  /** The command depends on cluster time, so it needs the leader's timestamp. */
  readonly stamp: boolean;
  /** The feature level that all members need for the command's operation. @internal */
  readonly level: number;
  /** The command renews a lease, which a busy or full node must still admit. Omitted if false. */
  readonly isRenewal?: true;
  /** The command, if it is a transaction that takes turns (rule: turns). @internal */
  readonly inTurn?: WriteCommand & TxnCommand;
}

export const NO_DEMANDS: CommandDemands = Object.freeze({ stamp: false, level: BASE_LEVEL });

export function demandsOf(command: WriteCommand): CommandDemands {
  const rules = rulesOf(command);
  const level = rules.level(command);
  const stamp = rules.needsStamp(command);
  if (command.kind === "leaseKeepAlive") return { stamp, level, isRenewal: true };
  const takesTurns =
    command.kind === "txn" &&
    command.compares.some(carriesTurnClaim) &&
    command.failure.every(({ kind }) => kind === "range");
  return takesTurns ? { stamp, level, inTurn: command } : { stamp, level };
}
