import { CLUSTER_HEADER, FOR_CLUSTER_HEADER } from "../../../client/connections/known-cluster.ts";
import { type ServedRequest, type ServedService, StatusError } from "./served-call.ts";

/**
 * Wraps a service so that calls addressed to a different cluster are rejected before they have any
 * effect. A client's address may point to a node of another cluster, and its writes must not change
 * that cluster's data. Calls that specify no cluster are allowed.
 */
export function ofCluster(clusterId: string, served: ServedService): ServedService {
  const { unary = {}, streams = {} } = served;
  const check = ({ headers }: ServedRequest): void => {
    const meant = headers.get(FOR_CLUSTER_HEADER)[0];
    if (meant === undefined || meant === clusterId) return;
    const message = `this node belongs to cluster ${clusterId}, but the request is for a different cluster`;
    throw new StatusError("FAILED_PRECONDITION", message, { [CLUSTER_HEADER]: clusterId });
  };
  return {
    ...served,
    unary: mapped(unary, (answer) => (request, call) => {
      check(call);
      return answer(request, call);
    }),
    streams: mapped(streams, (serve) => (call) => {
      check(call);
      return serve(call);
    }),
  };
}

function mapped<T>(
  record: Readonly<Record<string, T>>,
  change: (value: T) => T,
): Record<string, T> {
  return Object.fromEntries(Object.entries(record).map(([name, value]) => [name, change(value)]));
}
