import type { ClusterAdmin } from "../client/api/admin/cluster-admin.ts";
import type { ConnectOptions } from "../client/connections/connect-options.ts";
import { connectAdmin } from "../client/remote/admin/remote-admin.ts";
import type { ControlPort } from "../member/server/control/control-calls.ts";
import { adminOver } from "../member/server/control/control-client.ts";
import { callHost } from "../member/server/control/control-service.ts";
import type { GuestDirectory } from "../member/server/local/guest-directory.ts";

/**
 * Runs `use` with the control port of a directory's host if its node follows another member, and
 * otherwise without. The socket's own admin services cannot reach the leader, but `engine.admin`
 * and `engine.auth`, which the port calls, can.
 */
export async function throughFollower<Result>(
  { link }: GuestDirectory,
  options: ConnectOptions & { readonly timeoutMs: number },
  use: (port?: ControlPort) => Promise<Result>,
  evenOnLeader = false,
): Promise<Result> {
  await using admin = connectAdmin([link.endpoint], options);
  const { nodeId, leaderId = nodeId } = await admin.status();
  const caller = leaderId === nodeId && !evenOnLeader ? undefined : link.controlCaller?.();
  if (caller === undefined) return await use();
  const { timeoutMs } = options;
  const port: ControlPort = (request, signal) => callHost(caller, request, { signal, timeoutMs });
  try {
    return await use(port);
  } finally {
    caller.close();
  }
}

/** A download needs no leader, and is faster over the `direct` connection. */
export function forwardingAdmin(port: ControlPort, direct: ClusterAdmin): ClusterAdmin {
  return { ...adminOver(port), downloadSnapshot: (options) => direct.downloadSnapshot(options) };
}
