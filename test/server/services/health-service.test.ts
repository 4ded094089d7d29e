// @group processes
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { DISK_HANG_MS } from "../../../src/member/node/driver/condition/health.ts";
import * as proto from "../../../src/wire/proto/index.ts";
import { startTestServer, type TestServer } from "../test-server.ts";

const CHECK = "/grpc.health.v1.Health/Check";
const WATCH = "/grpc.health.v1.Health/Watch";
const serving = Buffer.of(0x08, 1);
const notServing = Buffer.of(0x08, 2);
const serviceUnknown = Buffer.of(0x08, 3);

let test: TestServer;
beforeEach(async () => {
  test = await startTestServer();
});
afterEach(async () => {
  await test[Symbol.asyncDispose]();
  expect(test.bugs).toEqual([]);
});

describe("Health.Check", () => {
  it.each([
    { service: "", needsLeader: true },
    { service: "d_engine.client.RaftClientService", needsLeader: true },
    { service: "d_engine.server.cluster.ClusterManagementService", needsLeader: false },
    { service: "grpc.health.v1.Health", needsLeader: false },
  ])('reports the serving status of "$service"', async ({ service, needsLeader }) => {
    expect((await test.raw.unary(CHECK, request(service))).body).toEqual(serving);
    test.shared.leaderId = undefined;
    expect((await test.raw.unary(CHECK, request(service))).body).toEqual(
      needsLeader ? notServing : serving,
    );
    test.node.stopped = true;
    expect((await test.raw.unary(CHECK, request(service))).body).toEqual(notServing);
  });

  it("reports SERVING for every service, both upstream and added by this project", async () => {
    const { local: _socketOnly, ...served } = proto;
    const files = Object.values(served).flatMap((file) => Object.values(file as object));
    const names = files.filter(({ kind }) => kind === "service").map(({ typeName }) => typeName);
    expect(names.length).toBeGreaterThan(10);
    for (const name of names) {
      expect([name, (await test.raw.unary(CHECK, request(name))).body]).toEqual([name, serving]);
    }
  });

  it("reports NOT_SERVING while the disk hangs", async () => {
    test.node.diskWaitMs = DISK_HANG_MS;
    for (const service of ["", "grpc.health.v1.Health"]) {
      expect((await test.raw.unary(CHECK, request(service))).body).toEqual(notServing);
    }
    test.node.diskWaitMs = 0;
    expect((await test.raw.unary(CHECK, request(""))).body).toEqual(serving);
  });

  it("returns NOT_FOUND for an unknown service", async () => {
    expect((await test.raw.unary(CHECK, request("etcdserverpb.KV"))).status).toBe("NOT_FOUND");
  });

  it("rejects malformed bytes", async () => {
    expect((await test.raw.unary(CHECK, Buffer.of(0x0a, 9))).status).toBe("INVALID_ARGUMENT");
  });
});

describe("Health.Watch", () => {
  it("sends the status immediately and on every change, and ends when the node closes", async () => {
    const stream = test.raw.stream(WATCH, request(""));
    expect(await stream.next()).toEqual(serving);
    test.node.ready = false;
    expect(await stream.next()).toEqual(notServing);
    test.node.ready = true;
    expect(await stream.next()).toEqual(serving);
    await test.server.close();
    expect(await stream.next()).toBe("UNAVAILABLE");
  });

  it("sends SERVICE_UNKNOWN for an unknown service and stays open", async () => {
    const stream = test.raw.stream(WATCH, request("nobody"));
    expect(await stream.next()).toEqual(serviceUnknown);
    stream.cancel();
    expect(await stream.next()).toBe("CANCELLED");
  });

  it("rejects streams beyond the limit until an open stream is canceled", async () => {
    await test[Symbol.asyncDispose]();
    test = await startTestServer({ limits: { streamsMax: 1 } });
    const first = test.raw.stream(WATCH, request(""));
    expect(await first.next()).toEqual(serving);
    expect(await test.raw.stream(WATCH, request("")).next()).toBe("RESOURCE_EXHAUSTED");
    first.cancel();
    expect(await first.next()).toBe("CANCELLED");
    // The server sees the cancellation slightly after the client does.
    await expect
      .poll(() => test.raw.stream(WATCH, request("")).next(), { timeout: 5_000 })
      .toEqual(serving);
  });
});

function request(service: string): Buffer {
  return Buffer.concat([Buffer.of(0x0a, service.length), Buffer.from(service)]);
}
