import type { TLSSocket } from "node:tls";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { pathOf } from "../../../wire/rpc/method-path.ts";
import type { Caller } from "../../node/kv-node/caller.ts";
import type { ServeHttp } from "../../node/streams/http-call.ts";
import type { ServedService } from "../../node/streams/served-call.ts";
import { http1Calls } from "./http1/http1-calls.ts";
import { Http1Server } from "./http1/http1-server.ts";
import { Http2Port } from "./http2/http2-port.ts";
import { type CallSetup, ServedCalls } from "./http2/served-calls.ts";
import type { GrpcLimits } from "./limits.ts";
import { type Listener, type NodeServices, servicesFor } from "./listeners.ts";
import type { NodePorts } from "./node-ports.ts";
import { isPeerPath } from "./peer-methods.ts";
import { RequestTurns } from "./request-turns.ts";
import { ResponseBudget } from "./response-budget.ts";

export interface PortServersSetup extends Pick<CallSetup, "callers" | "onBug"> {
  readonly limits: GrpcLimits;
  readonly ports: NodePorts;
  readonly services: NodeServices;
  readonly http: ServeHttp | undefined;
  /** Returns the caller for the user in a certificate. */
  readonly userNamed: (name: string) => Caller;
}

/**
 * Creates a server for each listener; `undefined` stands for a port that serves all callers. The
 * servers share the node's limits, and are not listening yet.
 */
export function portServers(
  { limits, ports, services, http: allRoutes, callers, userNamed, onBug }: PortServersSetup,
  listeners: readonly (Listener | undefined)[],
): readonly Http2Port[] {
  const { metrics, events, requests, answers, calls } = ports;
  const shared = { ...limits, metrics, events, calls, turns: new RequestTurns(nodeClock, metrics) };
  const unsentBytes = (connection: string): number =>
    servers.reduce((bytes, server) => bytes + server.unsentBytes(connection), 0);
  const room = new ResponseBudget({ ...limits, answers, unsentBytes, metrics });
  const setup = { callers, room, onBug, calls, requestBytesMax: limits.requestBytesMax };
  const servers = listeners.map((listener): Http2Port => {
    const served = servicesFor(listener?.grpc ?? "all", services);
    const callerOf = (socket: TLSSocket): Caller | undefined => {
      const name = listener?.userOf?.(socket);
      return name ? userNamed(name) : undefined;
    };
    const server = new Http2Port({
      ...{ ...shared, requests, callerOf, isOpenEnded: openEnded(served), isOfMember: isPeerPath },
      gate: listener?.isForOperators ? ports.operators : ports.clients,
    });
    const http = allRoutes && (listener?.http(allRoutes) ?? allRoutes);
    const handle = http && http1Calls({ ...setup, serve: http }, requests);
    const http1 = handle && new Http1Server({ ...shared, handle });
    const onNoEtcd = allRoutes === undefined ? events.noEtcdApi : undefined;
    const onNoMemory = events.noCallMemory;
    server.serve(new ServedCalls(served, { ...setup, onNoEtcd, onNoMemory }, http), http1);
    return server;
  });
  return servers;
}

/** Returns a predicate that matches client-streaming methods. Unknown methods do not match. */
function openEnded(services: readonly ServedService[]): (path: string) => boolean {
  const methods = services
    .flatMap(({ service }) => service.methods)
    .filter(
      ({ methodKind }) => methodKind === "client_streaming" || methodKind === "bidi_streaming",
    );
  const paths = new Set(methods.map(pathOf));
  return (path) => paths.has(path);
}
