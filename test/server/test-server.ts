import {
  type GrpcServer,
  type GrpcServerOptions,
  startGrpcServer,
} from "../../src/member/server/services/grpc-server.ts";
import { freePort } from "../../tools/harness/index.ts";
import { MapNode, type SharedState, sharedState } from "./map-node.ts";
import { RawClient } from "./raw-client.ts";

export interface TestServer extends AsyncDisposable {
  readonly node: MapNode;
  readonly shared: SharedState;
  readonly server: GrpcServer;
  readonly raw: RawClient;
  /** The errors that the server reported as internal bugs. */
  readonly bugs: unknown[];
}

/** Serves a fake single-node leader on a free port and connects a raw client to it. */
export async function startTestServer(
  options: Partial<GrpcServerOptions> = {},
): Promise<TestServer> {
  const listen = options.listen ?? `127.0.0.1:${await freePort()}`;
  const shared = sharedState([listen]);
  const node = new MapNode(1, shared);
  const bugs: unknown[] = [];
  const server = await startGrpcServer({
    onBug: (error) => bugs.push(error),
    drainTimeoutMs: 500,
    ...options,
    node,
    listen,
  });
  const raw = new RawClient(server.address.replace("0.0.0.0", "127.0.0.1"));
  return {
    node,
    shared,
    server,
    raw,
    bugs,
    async [Symbol.asyncDispose]() {
      raw.close();
      await server.close();
    },
  };
}
