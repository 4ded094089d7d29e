// @group processes
import { describe, expect, it } from "vitest";
import { isEngineError } from "../../src/base/errors.ts";
import { connect, type EngineClient } from "../../src/client/index.ts";
import { NodeProcesses } from "./node-processes.ts";

const ids = [1, 2, 3];
const value = new Uint8Array(20_000);

/** Writes keys until the store is full, and returns how many were written. */
async function fill(client: EngineClient): Promise<number> {
  for (let keys = 0; ; keys++) {
    try {
      await client.put(`key/${keys}`, value, { timeoutMs: 30_000 });
    } catch (error) {
      expect(isEngineError(error, "DISK_FULL"), String(error)).toBe(true);
      return keys;
    }
  }
}

describe("a cluster whose members have different memory quotas", () => {
  it("enforces the smallest quota, frees space on deletes, and can restart with a full store", async () => {
    await using nodes = await NodeProcesses.of(3);
    const start = (): Promise<unknown> =>
      Promise.all(
        ids.map((id) => {
          const room = ["--store-bytes-max", id === 2 ? "4000000" : "400000000"];
          return nodes.start(id, "--initial-cluster", nodes.initialCluster(ids), ...room).ready();
        }),
      );
    await start();
    {
      await using client = await connect(nodes.addresses());
      const keys = await fill(client);
      expect(keys).toBeLessThan(1_000);
      // Overwriting an existing value needs no extra quota.
      await client.put("key/0", value);
      for (let at = 0; at < keys / 2; at++) await client.delete(`key/${at}`);
      // Deleted values stay in the history until the leader compacts it.
      await expect.poll(() => client.put("new", "v").then(() => "taken", String)).toBe("taken");
      await fill(client);
    }
    await nodes.crash(ids);
    await start();
    await using client = await connect(nodes.addresses(), { readyTimeoutMs: 30_000 });
    expect((await client.get("key/0"))?.length).toBe(value.length);
    // The leader needs a moment to learn the others' quotas, so keep adding new keys.
    let more = 0;
    const refused = () =>
      client.put(`more/${more++}`, value).then(
        () => "taken",
        ({ code }) => code,
      );
    await expect.poll(refused).toBe("DISK_FULL");
  }, 480_000);
});
