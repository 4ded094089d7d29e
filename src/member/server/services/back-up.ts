import { EngineError, isEngineError } from "../../../base/errors.ts";
import { abortable } from "../../../base/timing/sleep.ts";
import { BACK_UP_TIMEOUT_MS } from "../../../client/api/admin/admin-calls.ts";
import type { BackedUp } from "../../../client/api/admin/cluster-admin.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { create, admin as proto, toBinary } from "../../../wire/proto/index.ts";
import type { LocalNode, ReadRequestOptions } from "../../node/kv-node/local-node.ts";
import { decodeRequest } from "../../node/streams/decode-request.ts";
import type { ServeUnary } from "../../node/streams/served-call.ts";

/** See `ClusterAdmin.backUp`. Rejects with `NOT_LEADER` on any node but the leader. */
export async function backUpNow(
  node: LocalNode,
  isFull: boolean,
  { caller, signal, timeoutMs = BACK_UP_TIMEOUT_MS }: ReadRequestOptions,
): Promise<BackedUp> {
  node.auth.checkRoot(caller, "take backups");
  if (node.backUp === undefined) {
    const message = `node ${node.identity.nodeId} has no backupTo, or was opened only for this command; start the application with backupTo, or use "d-engine snapshot save"`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  const wait = new AbortController();
  const late = `the backup has not finished within ${timeoutMs} ms, and continues`;
  const timer = nodeClock.setTimer(timeoutMs, () =>
    wait.abort(new EngineError("OUTCOME_UNKNOWN", late)),
  );
  try {
    const backedUp = node.backUp(isFull, wait.signal).catch((error: Error) => failed(node, error));
    return { revision: await abortable(abortable(backedUp, wait.signal), signal) };
  } finally {
    timer.cancel();
  }
}

/** The target's own codes, such as `DISK_FULL`, would seem to be about the node. */
function failed(node: LocalNode, cause: Error): never {
  const { role, leaderReady, nodeId } = node.status();
  if (role !== "leader" || !leaderReady) {
    const leader = node.leaderHint();
    throw new EngineError("NOT_LEADER", `node ${nodeId} is not the leader`, { leader });
  }
  if (isEngineError(cause, "CLOSED")) throw cause;
  const message = `the backup failed: ${cause.message}`;
  throw new EngineError("STORAGE_IO_ERROR", message, { cause });
}

/** Serves the BackUp RPC. */
export function backUp(node: LocalNode): ServeUnary {
  return async (bytes, { caller, signal }) => {
    const { full } = decodeRequest(proto.BackUpRequestSchema, bytes);
    const { revision } = await backUpNow(node, full, { caller, signal });
    const response = create(proto.BackUpResponseSchema, { revision: BigInt(revision) });
    return { body: toBinary(proto.BackUpResponseSchema, response) };
  };
}
