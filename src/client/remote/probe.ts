import { tlsSourceOf } from "../../wire/rpc/client/client-tls.ts";
import { parseEndpoints } from "../../wire/rpc/endpoints.ts";
import { isAnything } from "../api/arguments/checks.ts";
import { declareOptions } from "../api/arguments/declare-call.ts";
import { CALL_CHECKS, type CallOptions, type ClusterView } from "../api/client-types.ts";
import { CONNECT_DEFAULTS, type ConnectOptions } from "../connections/connect-options.ts";
import { grpcPorts } from "../connections/default-ports.ts";
import { withinCluster } from "../connections/known-cluster.ts";
import { NodeConnections } from "../connections/node-connections.ts";

/** One node's view of the cluster, or the reason why it could not be fetched. */
export type ProbeResult =
  | { readonly kind: "answered"; readonly endpoint: string; readonly view: ClusterView }
  | { readonly kind: "failed"; readonly endpoint: string; readonly reason: string };

const checkProbe = declareOptions<CallOptions & Pick<ConnectOptions, "tls" | "clusterId">>(
  "probeEndpoints",
  {
    ...CALL_CHECKS,
    tls: isAnything,
    clusterId: isAnything,
  },
);

/**
 * Asks each endpoint once for its view of the cluster. Unlike `connect`, this does not wait for a
 * leader, which makes it useful for diagnosis. Results are in the order of `endpoints`. Rejects
 * with `INVALID_ADDRESS` for a malformed endpoint.
 */
export async function probeEndpoints(
  endpoints: readonly string[],
  options: CallOptions & Pick<ConnectOptions, "tls" | "clusterId"> = {},
): Promise<readonly ProbeResult[]> {
  checkProbe(options);
  const addresses = parseEndpoints(endpoints);
  const { signal, timeoutMs = CONNECT_DEFAULTS.timeoutMs } = options;
  const { answerBytesMax } = CONNECT_DEFAULTS;
  const ports = grpcPorts({ answerBytesMax, tls: tlsSourceOf(options.tls) });
  const transport = new NodeConnections(
    // There is no node to fail over to, so allow the full timeout for connecting.
    { ...CONNECT_DEFAULTS, connectTimeoutMs: timeoutMs },
    // Without an id, the endpoints may belong to different clusters.
    options.clusterId === undefined ? ports : withinCluster(ports, options.clusterId),
  );
  try {
    return await Promise.all(
      addresses.map(async (endpoint): Promise<ProbeResult> => {
        const answer = await transport.call<"metadata">(
          endpoint,
          { kind: "metadata" },
          { timeoutMs, signal },
        );
        signal?.throwIfAborted();
        if (answer.kind === "failed") {
          return { kind: "failed", endpoint, reason: answer.failure.message };
        }
        return { kind: "answered", endpoint, view: answer.result };
      }),
    );
  } finally {
    await transport.close();
  }
}
