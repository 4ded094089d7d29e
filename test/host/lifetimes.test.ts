// @group processes
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { freePort } from "../../tools/harness/index.ts";
import { engineIn, readyEngine, temporaryDirectory } from "./engine-in.ts";

describe("a TTL", () => {
  it("works on a node's very first write and expires the key", async () => {
    const client = (await readyEngine()).client();
    await client.put("k", "v", { ttlMs: 300 });
    expect(await client.getString("k")).toBe("v");
    await expect.poll(() => client.getString("k"), { timeout: 5_000 }).toBeUndefined();
  });

  it("can be used in a new cluster although a member has never connected", async () => {
    const base = temporaryDirectory();
    const ports = [await freePort(), await freePort(), await freePort()];
    const initialCluster = ports.map((port, at) => `${at + 1}=127.0.0.1:${port}`).join(",");
    const start = (id: number) =>
      engineIn(join(base, `${id}`), {
        nodeId: id,
        listen: `127.0.0.1:${ports[id - 1]}`,
        initialCluster,
        foundWithout: [3],
        electionTimeoutMs: 300,
        heartbeatIntervalMs: 50,
      });
    const engines = await Promise.all([start(1), start(2)]);
    const { leaderId } = await engines[0].waitReady();
    const leader = engines[leaderId === 1 ? 0 : 1];
    await leader.client().put("k", "v", { ttlMs: 60_000 });
    expect(await leader.client().getString("k")).toBe("v");
  });
});
