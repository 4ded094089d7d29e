import { EngineError } from "../../../base/errors.ts";
import { type Logger, silentLogger } from "../../../base/ports/logger.ts";
import type { TxnOperation } from "../../../wire/codec/kv-command.ts";
import type { WriteCommand } from "../../../wire/codec/write-command.ts";
import type { Driver } from "../driver/driver.ts";
import {
  type Alarm,
  type AlarmChange,
  encodeSystemCommand,
} from "../driver/membership/system-command.ts";
import { BASE_LEVEL } from "./feature-gate.ts";
import type { KvNode } from "./kv-node.ts";

/** Maximum number of raised alarms. Their member IDs are arbitrary, so nothing else bounds them. */
const alarmsMax = 1_024;

export function isSameAlarm(a: Alarm, b: Alarm): boolean {
  return a.member === b.member && a.type === b.type;
}

/** Returns the alarms after a change, sorted by member and then by type. */
export function withAlarmChange(alarms: readonly Alarm[], change: AlarmChange): readonly Alarm[] {
  const others = alarms.filter((alarm) => !isSameAlarm(alarm, change));
  if (!change.isRaised) return others;
  const { member, type } = change;
  return [...others, { member, type }].sort(
    (a, b) => Number(a.member - b.member) || (a.type < b.type ? -1 : 1),
  );
}

/**
 * Raises or disarms an alarm for the whole cluster, and resolves once this node has applied that.
 *
 * @throws EngineError `INVALID_REQUEST` if too many alarms are raised; or any error of a write
 */
export async function changeAlarm(
  { driver }: Pick<KvNode, "driver">,
  alarmChange: AlarmChange,
): Promise<void> {
  if (
    withAlarmChange(driver.alarms.raised, alarmChange).length > alarmsMax &&
    alarmChange.isRaised
  ) {
    throw new EngineError("INVALID_REQUEST", `${alarmsMax} alarms are raised; disarm some first`);
  }
  const command = encodeSystemCommand({ kind: "raiseLevel", level: BASE_LEVEL, alarmChange });
  // Like a renewal, this must get through while the disk is nearly full.
  await driver.proposeSystem(command, "renewal");
}

/**
 * Throws if an alarm forbids a client's write. As in etcd, NOSPACE forbids puts and new leases, and
 * CORRUPT forbids all writes except renewals.
 *
 * @throws EngineError `DISK_FULL` or `DATA_CORRUPTION`
 */
export function checkAlarms(alarms: readonly Alarm[], command: WriteCommand): void {
  // Reads of the etcd API wait for `begin` in a new store.
  if (command.kind === "leaseKeepAlive" || command.kind === "begin") return;
  const type = gravestOf(alarms);
  if (type === "CORRUPT") throw new EngineError("DATA_CORRUPTION", describeAlarm(type));
  if (type === "NOSPACE" && addsData(command)) {
    throw new EngineError("DISK_FULL", describeAlarm(type));
  }
}

/** Logs each change of the alarms, and those that are raised when the node starts. */
export function logAlarms<Result>(driver: Driver<Result>, logger: Logger = silentLogger): void {
  let logged: Alarm["type"] | undefined;
  driver.ticks.subscribe(() => {
    const type = gravestOf(driver.alarms.raised);
    if (type === logged) return;
    logged = type;
    if (type === undefined) logger.info("an operator has disarmed all alarms");
    else logger.warn(describeAlarm(type));
  });
}

/** Returns the alarm that forbids the most. */
export function gravestOf(alarms: readonly Alarm[]): Alarm["type"] | undefined {
  return alarms.some(({ type }) => type === "CORRUPT") ? "CORRUPT" : alarms[0]?.type;
}

function describeAlarm(type: Alarm["type"]): string {
  const refused = type === "CORRUPT" ? "writes" : "puts and new leases";
  return (
    `an operator has raised the alarm ${type}, so the cluster rejects ${refused}; ` +
    'run "etcdctl alarm disarm" to end it'
  );
}

function addsData(command: WriteCommand | TxnOperation): boolean {
  if (command.kind === "txn") return [...command.success, ...command.failure].some(addsData);
  return ["put", "compareAndSwap", "add", "leaseGrant"].includes(command.kind);
}
