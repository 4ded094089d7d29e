// @group processes quick
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type ClientHttp2Session, connect as connectHttp2 } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { connect } from "../../src/client/index.ts";
import { PutRequestSchema } from "../../src/wire/proto/etcd.ts";
import { create, toBinary } from "../../src/wire/proto/index.ts";
import { threeEngines } from "./three-engines.ts";

async function startCluster() {
  const root = mkdtempSync(join(tmpdir(), "d-engine-"));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  return await threeEngines(
    ["1", "2", "3"].map((name) => join(root, name)),
    { etcd: true },
  );
}

/** Starts an etcd Put, and returns a function that sends its body and resolves to its status. */
function beginPut(session: ClientHttp2Session, key: string): () => Promise<unknown> {
  const stream = session.request({
    ...{ ":method": "POST", ":path": "/etcdserverpb.KV/Put" },
    ...{ "content-type": "application/grpc", te: "trailers" },
  });
  const status = new Promise((resolve) => {
    const read = (headers: Record<string, unknown>) => {
      if ("grpc-status" in headers) resolve(headers["grpc-message"]);
    };
    stream.on("response", read).on("trailers", read).on("error", resolve).resume();
  });
  return () => {
    const put = toBinary(PutRequestSchema, create(PutRequestSchema, { key: Buffer.from(key) }));
    stream.end(Buffer.concat([Uint8Array.of(0, 0, 0, 0, put.length), put]));
    return status;
  };
}

describe.each(["follower", "leader"] as const)("closing a %s", (role) => {
  it("announces GOAWAY, and still serves a write that began before it", async () => {
    await using cluster = await startCluster();
    const engine = await cluster[role]();
    const session = connectHttp2(`http://${engine.address}`);
    onTestFinished(() => session.destroy());
    const finish = beginPut(session, "late");
    expect(await beginPut(session, "early")()).toBe("OK");
    const closing = engine.close();
    const [code, lastStream] = await once(session, "goaway");
    expect([code, lastStream]).toEqual([0, 2 ** 31 - 1]);
    // The second GOAWAY follows a round trip, and names the last call that the node accepted.
    const [, lastAccepted] = await once(session, "goaway");
    expect([lastAccepted, engine.state]).toEqual([3, "running"]);
    expect(await finish()).toBe("OK");
    await closing;
    const other = cluster.engines.find((one) => one !== engine)!;
    expect(await other.client().get("late")).toBeDefined();
  });

  it("fails no write of our own client, or of an etcd client at another member", async () => {
    await using cluster = await startCluster();
    const engine = await cluster[role]();
    const other = cluster.engines.find((one) => one !== engine)!;
    await using client = await connect([engine.address!, other.address!]);
    const session = connectHttp2(`http://${other.address}`);
    onTestFinished(() => session.destroy());
    let [isClosed, writes] = [false, 0];
    const repeat = async (write: () => Promise<unknown>) => {
      for (let left = 5; left > 0; left -= Number(isClosed), writes++) await write();
    };
    const writers = Array.from({ length: 8 }, (_, at) => [
      repeat(() => client.put(`own ${at}`, "value")),
      repeat(async () => expect(await beginPut(session, `etcd ${at}`)()).toBe("OK")),
    ]);
    const stop = async () => {
      await expect.poll(() => writes).toBeGreaterThan(100);
      await engine.close();
      isClosed = true;
    };
    await Promise.all([...writers.flat(), stop()]);
  });
});
