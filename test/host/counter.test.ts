// @group processes
import { describe, expect, it, onTestFinished } from "vitest";
import type { EngineClient } from "../../src/client/index.ts";
import { counter } from "../../src/coordination/index.ts";
import { SharedEngine } from "../../src/host/shared/shared-engine.ts";
import { engineIn, readyEngine, temporaryDirectory } from "./engine-in.ts";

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
