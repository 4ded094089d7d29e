import { type Clock, EngineError, isEngineError, sleep } from "@d-engine/core";
import type {
  ClusterAdmin,
  MembersChanged,
  NewMember,
  NodeReport,
  ReplaceOptions,
} from "../../api/admin/cluster-admin.js";
import type { CallOptions } from "../../api/client-types.js";
import { checkedId } from "./admin-messages.js";

/** What replacing a member consists of. */
export interface ReplacingAdmin
  extends Pick<ClusterAdmin, "members" | "addMember" | "removeMember"> {
  /** What the leader knows of the others. */
  leaderStatus(options: CallOptions): Promise<NodeReport>;
  readonly clock: Clock;
}

/** Silence after which a member does not run: it answers the leader several times a second. */
const silentMs = 2_000;
/** An idle leader looks at its clock four times a second, so its figures may be that old. */
const agedMs = 500;
/** Between two looks whether another change of the members has ended. */
const busyMs = 100;

/**
 * Removes a member and adds it again, so that its id is free for an empty machine. To be repeated until it
 * succeeds: whatever was done before is done once more, or no more needed.
 * @internal
 */
export async function replaceMember(
  admin: ReplacingAdmin,
  id: number,
  options: ReplaceOptions & { readonly timeoutMs: number },
): Promise<MembersChanged> {
  checkedId(id);
  const { force = false, address: given, signal, timeoutMs } = options;
  const deadlineMs = admin.clock.nowMs() + timeoutMs;
  const call = (): { readonly timeoutMs: number; readonly signal?: AbortSignal } => {
    const leftMs = Math.max(1, deadlineMs - admin.clock.nowMs());
    return { timeoutMs: leftMs, ...(signal === undefined ? {} : { signal }) };
  };
  const { version, members } = await admin.members(call());
  const known = members.find((member) => member.id === id);
  const address = given ?? known?.address;
  if (address === undefined) {
    throw new EngineError(
      "INVALID_REQUEST",
      `node ${id} is no member, so its address has to be given: d-engine member replace ${id} HOST:PORT`,
    );
  }
  const status = known?.status === "readOnly" ? "readOnly" : "promotable";
  if (known === undefined)
    return await admin.addMember({ id, address, status }, { version, ...call() });
  if (!force) await refuseRunning(admin, id, call);
  await admin.removeMember(id, { version, ...call() });
  try {
    return await addAgain(admin, { id, address, status }, call);
  } catch (error) {
    if (!isEngineError(error)) throw error;
    const message =
      `node ${id} is removed, but perhaps not added again: ${error.message}; run ` +
      `"d-engine member replace ${id} ${address}" once more`;
    throw new EngineError("OUTCOME_UNKNOWN", message, { cause: error });
  }
}

/** As soon as nothing else is under way: the leader may let a learner that waits vote in its place. */
async function addAgain(
  admin: ReplacingAdmin,
  member: NewMember,
  call: () => { readonly timeoutMs: number; readonly signal?: AbortSignal },
): Promise<MembersChanged> {
  for (;;) {
    const { version, members } = await admin.members(call());
    if (members.some(({ id }) => id === member.id)) return { version };
    try {
      return await admin.addMember(member, { version, ...call() });
    } catch (error) {
      const isBusy =
        isEngineError(error, "CHANGE_IN_PROGRESS") || isEngineError(error, "VERSION_CONFLICT");
      if (!isBusy || call().timeoutMs <= busyMs) throw error;
      await sleep(admin.clock, busyMs, { signal: call().signal });
    }
  }
}

/** @throws EngineError `INVALID_REQUEST` when the member answers the leader */
async function refuseRunning(
  admin: ReplacingAdmin,
  id: number,
  call: () => CallOptions,
): Promise<void> {
  const silence = async (): Promise<number> => {
    const { nodeId, peers } = await admin.leaderStatus(call());
    if (nodeId === id) return 0;
    return peers.find((peer) => peer.id === id)?.silentMs ?? Number.POSITIVE_INFINITY;
  };
  const heardMs = await silence();
  if (heardMs >= silentMs) return;
  // One that was stopped a moment ago has answered just before.
  await sleep(admin.clock, silentMs - heardMs + agedMs, { signal: call().signal });
  if ((await silence()) >= silentMs) return;
  throw new EngineError(
    "INVALID_REQUEST",
    `node ${id} is running, and would be removed from the cluster: stop it first, or use force (--force)`,
  );
}
