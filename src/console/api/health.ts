import { isEngineError } from "../../base/errors.ts";
import { realTime } from "../../base/timing/real-time.ts";
import type { NodeReport } from "../../client/api/admin/cluster-admin.ts";
import type { Overview } from "../cluster/overview.ts";
import type { OverviewAnswer } from "../health/health-types.ts";
import { readHealth } from "../health/read-health.ts";
import { StoreClient } from "../store/store-client.ts";
import type { CallContext, StoreContext } from "./call.ts";

const timeoutMs = 3_000;

/** Returns the overview. Without `showsKeys`, it has only what `/metrics` also exposes. */
export async function readOverview(
  { store, directory, withAdmin }: StoreContext,
  {
    showsKeys = true,
    leader,
  }: { readonly showsKeys?: boolean; readonly leader?: NodeReport | undefined } = {},
): Promise<OverviewAnswer> {
  await using client = new StoreClient(store);
  const status = async () => leader ?? (await withAdmin((admin) => admin.status({ timeoutMs })));
  const [health, directoryBytes] = await Promise.all([
    readHealth({
      client: showsKeys ? client : undefined,
      status,
      directory: showsKeys ? directory : undefined,
      timeoutMs,
    }),
    withAdmin((admin) => admin.space({ totalsOnly: true, timeoutMs })).then(
      ({ directory }) => directory?.totalBytes,
      (error: unknown) => {
        // A node that does not respond is among the problems.
        if (!isEngineError(error)) throw error;
        return undefined;
      },
    ),
  ]);
  return { ...health, directoryBytes, now: realTime.wallMs() };
}

/** A node shows what its level and the caller's login allow, with the leader's view of the cluster. */
export function readNodeOverview(context: CallContext, cluster: Overview): Promise<OverviewAnswer> {
  const { level, closed, lacksLogin } = context;
  const showsKeys = level !== "status" && closed === undefined && !lacksLogin;
  return readOverview(context, { showsKeys, leader: cluster.otherLeader() });
}
