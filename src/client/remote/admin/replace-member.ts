import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import type {
  ClusterAdmin,
  MembersChanged,
  NewMember,
  NodeReport,
  ReplaceOptions,
} from "../../api/admin/cluster-admin.ts";
import type { CallOptions } from "../../api/client-types.ts";
import { checkedId } from "./admin-messages.ts";

/** The admin operations that `replaceMember` needs. */
export interface ReplacingAdmin
  extends Pick<ClusterAdmin, "members" | "addMember" | "removeMember"> {
  /** Returns the leader's status, including its view of its peers. */
  leaderStatus(options: CallOptions): Promise<NodeReport>;
  readonly clock: Clock;
}

/** A member silent for this long is considered down. Live ones respond several times a second. */
const silentMs = 2_000;
/** An idle leader ticks four times a second, so its peer status can be this stale. */
const stalenessMs = 500;
/** Poll interval while another membership change is in progress. */
const pollIntervalMs = 100;

/**
 * Removes a member and adds it back, so that a node with an empty data directory can take over its
 * id. Safe to retry: each step is either repeated or skipped.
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
      `node ${id} is not a member, so its address is required: d-engine member replace ${id} HOST:PORT`,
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
      `node ${id} was removed but may not have been added back: ${error.message}; run ` +
      `"d-engine member replace ${id} ${address}" again`;
    throw new EngineError("OUTCOME_UNKNOWN", message, { cause: error });
  }
}

/** Re-adds the member after other changes, such as a learner's promotion, have finished. */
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
      if (!isBusy || call().timeoutMs <= pollIntervalMs) throw error;
      await sleep(admin.clock, pollIntervalMs, { signal: call().signal });
    }
  }
}

/** @throws EngineError `INVALID_REQUEST` if the member is still responding to the leader */
async function refuseRunning(
  admin: ReplacingAdmin,
  id: number,
  call: () => CallOptions,
): Promise<void> {
  const silence = async (): Promise<number> => {
    const { nodeId, role, peers } = await admin.leaderStatus(call());
    if (nodeId === id) return 0;
    // A former leader lists no peers, which says nothing about the member.
    if (role !== "leader") {
      throw new EngineError(
        "NOT_LEADER",
        `node ${nodeId} is no longer the leader, so it cannot tell whether node ${id} is running; try again`,
      );
    }
    return peers.find((peer) => peer.id === id)?.silentMs ?? Number.POSITIVE_INFINITY;
  };
  const heardMs = await silence();
  if (heardMs >= silentMs) return;
  // The member may have only just stopped, so wait and check again.
  await sleep(admin.clock, silentMs - heardMs + stalenessMs, { signal: call().signal });
  if ((await silence()) >= silentMs) return;
  throw new EngineError(
    "INVALID_REQUEST",
    `node ${id} is running and would be removed from the cluster; stop it first, or set the force option (--force)`,
  );
}
