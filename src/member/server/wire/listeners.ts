import type { TLSSocket } from "node:tls";
import { cluster, type DescMethod, peer } from "../../../wire/proto/index.ts";
import { PASSED_HEADER } from "../../node/streams/call-passing.ts";
import type { ServeHttp } from "../../node/streams/http-call.ts";
import {
  type ServedRequest,
  type ServedService,
  StatusError,
} from "../../node/streams/served-call.ts";
import type { ListenerTls } from "./tls-types.ts";

/** One of several listeners of a node that keeps its clients and peers apart. @internal */
export interface Listener {
  /** `host:port`, or `unix:PATH`. */
  readonly listen: string;
  readonly tls: ListenerTls | undefined;
  /**
   * The gRPC calls that it accepts:
   * - `clients`: all but those of members.
   * - `peers`: those of members, of d-engine's own clients, and those that a member forwards.
   * - `peersOnly`: those of members, and those that a member forwards.
   */
  readonly grpc: "clients" | "peers" | "peersOnly" | "none";
  /** Narrows the node's HTTP routes to those of this listener. */
  readonly http: (all: ServeHttp) => ServeHttp;
  /** Whether its connections count against the admin port's limits instead of the clients'. */
  readonly isForOperators?: boolean;
  /** Returns the user that a verified certificate stands for in gRPC calls without a token. */
  readonly userOf?: ((socket: TLSSocket) => string) | undefined;
}

/** A node's services, by who calls them. */
export interface NodeServices {
  /** d-engine's API, which includes the calls for joining a cluster. */
  readonly own: readonly ServedService[];
  /** The API of another system. */
  readonly other: readonly ServedService[];
  readonly raft: readonly ServedService[];
}

const management = cluster.ClusterManagementService.method;
const ofMembers: readonly DescMethod[] = [
  management.joinCluster,
  peer.GreetingService.method.greet,
];
const ofJoiners: readonly DescMethod[] = [management.discoverLeader, management.getClusterMetadata];

/** Selects the services of a listener. A port that is the node's only one has all of them. */
export function servicesFor(
  grpc: Listener["grpc"] | "all",
  { own, other, raft }: NodeServices,
): readonly ServedService[] {
  switch (grpc) {
    case "all":
      return [...own, ...other, ...raft];
    case "none":
      return [];
    case "clients":
      // A call that is refused here is not relayed either, which would lend it our certificate.
      return [...guarded(own, (method) => ofMembers.includes(method) && refuseMember), ...other];
    case "peers":
      return [...own, ...guarded(other, () => refuseClient), ...raft];
    case "peersOnly": {
      const isOpen = (method: DescMethod) =>
        ofMembers.includes(method) || ofJoiners.includes(method);
      return [...guarded([...own, ...other], (method) => !isOpen(method) && refuseClient), ...raft];
    }
  }
}

function refuseMember(): never {
  throw new StatusError("UNIMPLEMENTED", "this is a client URL; members must use a peer URL");
}

function refuseClient({ headers }: ServedRequest): void {
  if (headers.get(PASSED_HEADER)[0] !== undefined) return;
  throw new StatusError("UNIMPLEMENTED", "this is a peer URL; clients must use a client URL");
}

/** Runs a check, which throws to refuse a call, before each method that has one. */
function guarded(
  services: readonly ServedService[],
  checkOf: (method: DescMethod) => ((call: ServedRequest) => void) | false,
): readonly ServedService[] {
  return services.map((served) => {
    const unary = { ...served.unary };
    const streams = { ...served.streams };
    for (const method of served.service.methods) {
      const check = checkOf(method);
      if (check === false) continue;
      const [answer, stream] = [unary[method.name], streams[method.name]];
      if (answer !== undefined) {
        unary[method.name] = (request, call) => {
          check(call);
          return answer(request, call);
        };
      }
      if (stream !== undefined) {
        streams[method.name] = (call) => {
          check(call);
          return stream(call);
        };
      }
    }
    return { ...served, unary, streams };
  });
}
