import { isEngineError } from "../../base/errors.ts";
import type { Alarm } from "../../member/node/driver/membership/system-command.ts";
import type { KvNode } from "../../member/node/kv-node/kv-node.ts";
import { changeAlarm, isSameAlarm } from "../../member/node/kv-node/raised-alarms.ts";
import { decodeRequest } from "../../member/node/streams/decode-request.ts";
import { type ServeUnary, StatusError } from "../../member/node/streams/served-call.ts";
import {
  AlarmRequest_AlarmAction as Action,
  type AlarmRequest,
  AlarmRequestSchema,
  AlarmResponseSchema,
  AlarmType,
} from "../../wire/proto/etcd.ts";
import { create, toBinary } from "../../wire/proto/index.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { atLeader } from "../leader/at-leader.ts";
import { hasNoSpace } from "./space.ts";

/** Lists the alarms that operators have raised, and those whose cause this node knows of. */
export function alarmsOf(node: KvNode): readonly Alarm[] {
  const raised = node.driver.alarms.raised;
  const detected = detectedAlarms(node).filter((a) => !raised.some((b) => isSameAlarm(a, b)));
  return [...raised, ...detected];
}

/**
 * Returns NOSPACE while this node rejects writes for lack of space, and CORRUPT for members whose
 * data differs. Without a majority to decide, this node counts as corrupt too.
 */
export function detectedAlarms(node: KvNode): readonly Alarm[] {
  const self = node.identity.nodeId;
  const { members = [], isUndecided = false } = node.integrity?.monitor.alarm ?? {};
  const corrupt = isUndecided ? [self, ...members] : members;
  return [
    ...(hasNoSpace(node) ? [{ member: BigInt(self), type: "NOSPACE" } as const] : []),
    ...corrupt.map((member) => ({ member: BigInt(member), type: "CORRUPT" }) as const),
  ];
}

/**
 * Lists, raises and disarms alarms. A detected alarm ends only with its cause, so disarming it has
 * no effect.
 */
export function serveAlarm(etcd: EtcdNode): ServeUnary {
  const { node } = etcd;
  const respond = (found: readonly Alarm[]) => {
    const alarms = found.map(({ member, type }) => ({ memberID: member, alarm: AlarmType[type] }));
    const response = create(AlarmResponseSchema, { header: etcd.headerMessage(), alarms });
    return { body: toBinary(AlarmResponseSchema, response) };
  };
  return async (bytes, call) => {
    const request = decodeRequest(AlarmRequestSchema, bytes);
    const { action } = request;
    if (action === Action.GET) node.auth.checkUser(call.caller);
    else node.auth.checkRoot(call.caller, "change alarms");
    const alarm = alarmIn(request);
    if (action !== Action.ACTIVATE) await catchUp(node, call.timeoutMs);
    if (action === Action.GET) {
      return respond(alarmsOf(node).filter(({ type }) => type === (alarm?.type ?? type)));
    }
    if (alarm === undefined) return respond([]);
    const isNamed = (other: Alarm): boolean => isSameAlarm(other, alarm);
    const isRaised = action === Action.ACTIVATE;
    if (!isRaised && !node.driver.alarms.raised.some(isNamed)) {
      return respond(detectedAlarms(node).filter(isNamed));
    }
    const change: ServeUnary = async () => {
      await changeAlarm(node, { ...alarm, isRaised }).catch((error: unknown) => {
        // The message names a member whose version is unknown. etcd's text would be "no leader".
        if (!isEngineError(error, "CLUSTER_UNAVAILABLE")) throw error;
        throw new StatusError("UNAVAILABLE", `etcdserver: ${error.message}`);
      });
      return respond([alarm]);
    };
    return await atLeader(etcd, change, "hidden")(bytes, call);
  };
}

/** Returns `undefined` for the type NONE. */
function alarmIn({ action, alarm, memberID: member }: AlarmRequest): Alarm | undefined {
  if (
    !Object.values<number>(Action).includes(action) ||
    !Object.values<number>(AlarmType).includes(alarm)
  ) {
    const message = `etcdserver: unknown alarm action ${action} or type ${alarm}`;
    throw new StatusError("INVALID_ARGUMENT", message);
  }
  if (alarm === AlarmType.NONE) return undefined;
  return { member, type: alarm === AlarmType.CORRUPT ? "CORRUPT" : "NOSPACE" };
}

/**
 * Waits for the changes that were made through other members. A node that has no leader or refuses
 * reads reports what it knows, because its alarms may say why.
 */
async function catchUp(node: KvNode, timeoutMs: number | undefined): Promise<void> {
  const { leader, waitsFor } = node.driver;
  if (leader.current === undefined || waitsFor !== undefined) return;
  await node.readWith(() => undefined, { consistency: "linearizable", timeoutMs });
}
