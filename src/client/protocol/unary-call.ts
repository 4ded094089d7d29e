import { isEngineError } from "../../base/errors.ts";
import { client, cluster, kvService } from "../../wire/proto/index.ts";
import { pathOf } from "../../wire/rpc/method-path.ts";
import type {
  TransportAnswer,
  TransportFailure,
  TransportMethod,
  TransportRequest,
} from "./client-transport.ts";
import { decodeAnswer } from "./wire-messages.ts";

/** The unary RPC for each kind of request, used when there is no operation stream. */
export const UNARY_PATHS: Readonly<Record<TransportMethod, string>> = {
  write: pathOf(client.RaftClientService.method.handleClientWrite),
  read: pathOf(client.RaftClientService.method.handleClientRead),
  scan: pathOf(client.RaftClientService.method.handleClientScan),
  query: pathOf(kvService.KvService.method.query),
  metadata: pathOf(cluster.ClusterManagementService.method.getClusterMetadata),
};

/** Decodes the response of a unary call, or passes its failure through. */
export function unaryAnswer(
  request: TransportRequest,
  answer: Uint8Array | TransportFailure,
): TransportAnswer {
  if (!(answer instanceof Uint8Array)) return { kind: "failed", failure: answer };
  try {
    return { kind: "answered", result: decodeAnswer(request, answer) };
  } catch (error) {
    if (!isEngineError(error)) throw error;
    const { code, message, leader, retryAfterMs, cause } = error;
    const failure = { code, message, leader, retryAfterMs, cause };
    return { kind: "failed", failure: { kind: "refused", ...failure } };
  }
}
