import type { CancelSignal } from "../../../base/ports/cancel-signal.ts";
import { CLUSTER_HEADER, FOR_CLUSTER_HEADER } from "../../../client/connections/known-cluster.ts";
import { failureOfStatus } from "../../../client/protocol/call-failure.ts";
import type { TransportFailure } from "../../../client/protocol/client-transport.ts";
import {
  cluster,
  type DescMethod,
  fromBinary,
  type MessageShape,
} from "../../../wire/proto/index.ts";
import type { CallChannel, ReceivedHeaders } from "../../../wire/rpc/call-types.ts";
import { pathOf } from "../../../wire/rpc/method-path.ts";
import type { PeerProof, Proven } from "../members/peer-proof.ts";

/** Opens a connection to the node at `host:port` for a single call. */
export type Connect = (address: string) => CallChannel | Promise<CallChannel>;

export type JoinAnswer<Body> =
  | { readonly kind: "answered"; readonly body: Body }
  | { readonly kind: "failed"; readonly failure: TransportFailure };

export interface CallNodeOptions {
  readonly connect: Connect;
  readonly timeoutMs: number;
  readonly signal: CancelSignal | undefined;
  /** The caller's identity, which `secret` signs. */
  readonly who?: Proven;
  /** Proves that the caller knows the cluster secret. `undefined` if there is no secret. */
  readonly secret?: PeerProof | undefined;
  /** The target cluster. If unknown, it is set from the first response that names one. */
  readonly cluster: { id: string | undefined };
}

type Method = "discoverLeader" | "getClusterMetadata" | "joinCluster";

/** Makes one call on behalf of a node that is not a member yet. */
export async function callNode<Name extends Method>(
  address: string,
  name: Name,
  request: Uint8Array,
  { connect, timeoutMs, signal, secret, who, cluster: meant }: CallNodeOptions,
): Promise<
  JoinAnswer<MessageShape<(typeof cluster.ClusterManagementService.method)[Name]["output"]>>
> {
  const method: DescMethod = cluster.ClusterManagementService.method[name];
  const calls = await connect(address);
  try {
    return await new Promise((resolve) => {
      const own = meant.id === undefined ? {} : { [FOR_CLUSTER_HEADER]: meant.id };
      const greeted = (received: ReceivedHeaders): void => {
        const id = received.get(CLUSTER_HEADER)[0];
        if (typeof id === "string") meant.id ??= id;
      };
      const headers = (who && secret?.sign(own, who)) ?? own;
      const call = { path: pathOf(method), headers, timeoutMs, greeted };
      const cancel = calls.ask(call, request, (answer) => {
        signal?.removeEventListener("abort", cancel);
        if (answer instanceof Uint8Array) resolve(answerOf(address, method, answer) as never);
        else resolve({ kind: "failed", failure: failureOfStatus(address, answer) });
      });
      signal?.addEventListener("abort", cancel);
    });
  } finally {
    calls.close();
  }
}

/** Returns the id of the cluster at `address`, if a node responds there and knows a leader. */
export async function clusterAt(address: string, connect: Connect): Promise<string | undefined> {
  const found: CallNodeOptions["cluster"] = { id: undefined };
  const options = { connect, timeoutMs: 1_000, signal: undefined, cluster: found };
  const answer = await callNode(address, "discoverLeader", new Uint8Array(0), options);
  return answer.kind === "answered" ? found.id : undefined;
}

function answerOf(address: string, method: DescMethod, bytes: Uint8Array): JoinAnswer<unknown> {
  try {
    return { kind: "answered", body: fromBinary(method.output, bytes) };
  } catch {
    const message = `${address}: the response is not a valid ${method.output.typeName}`;
    return { kind: "failed", failure: { kind: "refused", code: "INVALID_RESPONSE", message } };
  }
}
