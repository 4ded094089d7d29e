// @group processes
import { once } from "node:events";
import { createServer } from "node:net";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import type { AbstractKvClient } from "../../src/client/api/kv/abstract-kv-client.ts";
import type { EngineClient } from "../../src/client/index.ts";
import { counter } from "../../src/coordination/index.ts";
import { SharedEngine } from "../../src/host/shared/shared-engine.ts";
import { engineIn, readyEngine, temporaryDirectory } from "./engine-in.ts";
import { freeAddress } from "./used-directories.ts";

const key = "_coordination/counter/n/value";

async function sharedIn(directory: string, settings = {}): Promise<EngineClient> {
  const engine = await SharedEngine.start(directory, settings);
  onTestFinished(() => engine.close());
  return engine.client();
}

describe.each([
  { role: "an embedded engine", open: async () => (await readyEngine()).client() },
  { role: "a host", open: () => sharedIn(temporaryDirectory()) },
  {
    role: "a guest",
    async open() {
      const directory = temporaryDirectory();
      await engineIn(directory);
      return await sharedIn(directory);
    },
  },
])("a counter in $role", ({ open }) => {
  it("adds in order with the client's other writes", async () => {
    const client = await open();
    await using one = counter(client, "n");
    const calls = [one.add(2), client.put(key, "10"), one.add(), client.delete(key), one.add(5)];
    expect((await Promise.all(calls)).filter(Number.isInteger)).toEqual([2, 11, 5]);
  });

  it("takes a burst of 10,000 additions", async () => {
    await using one = counter(await open(), "n");
    const expected = Array.from({ length: 10_000 }, (_, at) => at + 1);
    expect(await Promise.all(expected.map(() => one.add()))).toEqual(expected);
  });

  it("never continues a count whose expiry time has passed", async () => {
    await using one = counter(await open(), "n");
    await one.add(7, { expiresAt: Date.now() - 1 });
    expect(await one.add()).toBe(1);
  });
});

describe.skipIf(process.platform !== "linux")("a process of 0.5.0 (needs Unix sockets)", () => {
  /** Shows the presence that such a process has. Returns a function that ends it. */
  async function olderProcessIn(directory: string): Promise<() => void> {
    const server = createServer((socket) => socket.destroy());
    await once(server.listen(join(directory, "lock", "g123456789abcdefx.guest")), "listening");
    onTestFinished(() => void server.close());
    return () => server.close();
  }

  it.each(["before", "after"])(
    "holds back additions if it joins a follower's directory %s the follower starts",
    async (when) => {
      const [address, directory] = [await freeAddress(), temporaryDirectory()];
      const leader = (await readyEngine({ listen: address })).client() as AbstractKvClient;
      const settings = { nodeId: 2, listen: await freeAddress(), join: address };
      const follower = await engineIn(directory, settings);
      const leave = await olderProcessIn(directory);
      if (when === "before") await follower.close();
      // Either restarts the follower, or connects to it as the older process would.
      const client = await sharedIn(directory, settings);
      // The second write reaches the follower only after it has acknowledged the first.
      for (const name of ["first", "second"]) {
        await leader.put(name, "1");
        await expect.poll(() => client.getEventual(name), { timeout: 20_000 }).toBeDefined();
      }
      const zero = { increase: 0, decrease: 0, ttlMs: 0, expiresAtMs: 0 };
      const add = () => leader.execute({ kind: "add", key: Buffer.from(key), ...zero });
      await expect(add()).rejects.toMatchObject({
        code: "VERSION_MISMATCH",
        message: expect.stringContaining("node 2"),
      });
      leave();
      await vi.waitFor(add, { timeout: 20_000 });
    },
  );
});
