// @group processes
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { expect, it } from "vitest";
import { channelSecurity } from "../../src/client/legacy/channel-security.ts";
import { GrpcCalls } from "../../src/client/legacy/grpc-calls.ts";
import { CALL_STATUS } from "../../src/wire/rpc/call-status.ts";
import { startTestServer } from "../server/test-server.ts";

const session = "/d_engine.session.v1.SessionService/Session";
const metadata = "/d_engine.server.cluster.ClusterManagementService/GetClusterMetadata";

it("reports the end of a paused call only after its messages", async () => {
  await using test = await startTestServer();
  const { address } = test.server;
  const calls = new GrpcCalls(address, channelSecurity(undefined, address), {});
  const told: string[] = [];
  const call = calls.open(
    { path: session },
    {
      received: () => told.push("greeting"),
      ended: ({ code }) => told.push(`ended with ${code}`),
    },
  );
  call.pause();
  call.end();
  // Later responses on the same connection prove that the end of the call has arrived.
  for (let asked = 0; asked < 3; asked += 1) {
    await new Promise((resolve) => calls.ask({ path: metadata }, new Uint8Array(0), resolve));
  }
  expect(told).toEqual([]);
  call.resume();
  await expect.poll(() => told).toEqual(["greeting", `ended with ${CALL_STATUS.OK}`]);
  calls.close();
});

it("reports UNKNOWN, not UNIMPLEMENTED, for a successful call without a response", async () => {
  const server = createServer().on("stream", (stream) => {
    stream.respond(
      { ":status": 200, "content-type": "application/grpc" },
      { waitForTrailers: true },
    );
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
    stream.end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const calls = new GrpcCalls(address, channelSecurity(undefined, address), {});
  try {
    const end = await new Promise((resolve) => {
      calls.ask({ path: metadata }, new Uint8Array(0), resolve);
    });
    expect(end).toMatchObject({ code: CALL_STATUS.UNKNOWN });
  } finally {
    calls.close();
    server.close();
  }
});
