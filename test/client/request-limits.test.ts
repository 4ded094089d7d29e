import { freePort } from "@d-engine/harness";
import { session } from "@d-engine/proto";
import type { ReceivedHeaders } from "@d-engine/rpc";
import { pathOf } from "@d-engine/rpc";
import { expect, it, onTestFinished } from "vitest";
import { startGrpcServer } from "../../server/src/services/grpc-server.js";
import { MapNode, sharedState } from "../../server/test/map-node.js";
import { nodeChannel, socketPorts } from "../src/connections/default-ports.js";
import { isProxied, NO_LIMITS } from "../src/connections/request-limits.js";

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
