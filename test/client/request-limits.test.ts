// @group processes
import { expect, it, onTestFinished } from "vitest";
import { nodeChannel, socketPorts } from "../../src/client/connections/default-ports.ts";
import { isProxied, NO_LIMITS } from "../../src/client/connections/request-limits.ts";
import { startGrpcServer } from "../../src/member/server/services/grpc-server.ts";
import { session } from "../../src/wire/proto/index.ts";
import type { ReceivedHeaders } from "../../src/wire/rpc/call-types.ts";
import { pathOf } from "../../src/wire/rpc/method-path.ts";
import { freePort } from "../../tools/harness/index.ts";
import { MapNode, sharedState } from "../server/map-node.ts";

const options = { answerBytesMax: 1_000 };

it("a node is not mistaken for a proxy, since proxy limits would slow down large writes", async () => {
  const listen = `127.0.0.1:${await freePort()}`;
  const node = new MapNode(1, sharedState([listen]));
  await using server = await startGrpcServer({ node, listen, drainTimeoutMs: 0 });
  const channel = nodeChannel(server.address, options);
  onTestFinished(() => channel.close());
  const headers = await new Promise<ReceivedHeaders>((resolve, ended) => {
    const path = pathOf(session.SessionService.method.session);
    channel.open({ path, greeted: resolve }, { received: () => undefined, ended });
  });
  expect(isProxied(headers)).toBe(false);
});

it("requests on the local socket are not subject to proxy limits", () => {
  expect(socketPorts("unix:socket", options).requestLimits).toBe(NO_LIMITS);
});
