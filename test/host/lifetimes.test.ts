// @group processes
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { encodePut } from "../../src/wire/codec/put-command.ts";
import { Slab } from "../../src/wire/codec/slab.ts";
import { freePort } from "../../tools/harness/index.ts";
import { engineIn, readyEngine, temporaryDirectory } from "./engine-in.ts";

describe("a TTL", () => {
  it("works on a node's very first write and expires the key", async () => {
    const client = (await readyEngine()).client();
    await client.put("k", "v", { ttlMs: 300 });
    expect(await client.getString("k")).toBe("v");
    await expect.poll(() => client.getString("k"), { timeout: 5_000 }).toBeUndefined();
  });

  it("cannot be used in a new cluster until every member has connected at least once", async () => {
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
    const client = leader.client();
    await client.put("plain", "v");
    // Ask the leader directly: a client would try other nodes and report the last error.
    const early = leader.localNode.write(encodePut(new Slab(), bytes("k"), bytes("v"), 60_000));
    await expect(early).rejects.toThrow("has not heard from node 3");
    const third = await start(3);
    const written = () =>
      client.put("k", "v", { ttlMs: 60_000 }).then(
        () => true,
        () => false,
      );
    await expect.poll(written, { timeout: 10_000 }).toBe(true);
    await third.close();
    expect(await written()).toBe(true);
  });
});

function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}
