// @group processes
import { describe, expect, it, vi } from "vitest";
import type { EngineClient } from "../../src/client/index.ts";
import { EmbeddedEngine, SharedEngine } from "../../src/index.ts";
import { temporaryDirectory } from "./engine-in.ts";

const contentOf = (key: string) => Buffer.alloc(20_000, key);
const keysOf = (name: string) => Array.from({ length: 10 }, (_, at) => `${name}/${at}`);

function write(client: EngineClient, name: string, signal?: AbortSignal) {
  const steps = keysOf(name).map((key) => ({ kind: "put", key, value: contentOf(key) }) as const);
  return client
    .txn()
    .then(...steps)
    .commit(signal && { signal });
}

async function expectIntact(client: EngineClient, count: number): Promise<void> {
  const intact: boolean[] = [];
  for await (const { entries } of client.pages({ prefix: "" }))
    for (const { key, value } of entries)
      intact.push(contentOf(`${Buffer.from(key)}`).equals(value));
  expect(intact).toEqual(Array(count).fill(true));
}

/** Returns a function that counts the distinct buffers in which `client` has sent its writes. */
function countBuffers(client: EngineClient): () => number {
  const { calls } = vi.spyOn(client, "write").mock;
  return () => new Set(calls.map(([command]) => command.buffer)).size;
}

describe.each([
  { name: "SharedEngine", start: (dataDir: string) => SharedEngine.start({ dataDir }) },
  { name: "EmbeddedEngine", start: (dataDir: string) => EmbeddedEngine.start({ dataDir }) },
])("large transactions of a $name", ({ start }) => {
  it("take one buffer for each caller, and reach the store, a watch and the disk intact", async () => {
    const dataDir = temporaryDirectory();
    {
      await using engine = await start(dataDir);
      const client = engine.client();
      const watch = client.watch({ prefix: "" });
      await watch.ready();
      const buffers = countBuffers(client);
      const caller = async (name: string) => {
        for (let round = 0; round < 10; round++) await write(client, name + round);
      };
      await Promise.all(["a", "b", "c", "d"].map(caller));
      expect(buffers()).toBe(4);
      await expectIntact(client, 400);
      let seen = 0;
      for await (const { events } of watch) {
        for (const { record } of events)
          expect(contentOf(`${Buffer.from(record.key)}`).equals(record.value)).toBe(true);
        seen += events.length;
        if (seen === 400) break;
      }
    }
    await using engine = await start(dataDir);
    await expectIntact(engine.client(), 400);
  });

  it("do not reuse the buffer of one whose caller has given up", async () => {
    await using engine = await start(temporaryDirectory());
    const client = engine.client();
    const buffers = countBuffers(client);
    const stop = new AbortController();
    const aborted = write(client, "a", stop.signal);
    stop.abort();
    await expect(aborted).rejects.toThrow();
    await write(client, "b");
    await write(client, "a");
    expect(buffers()).toBe(2);
    await expectIntact(client, 20);
  });
});

it("an engine in memory, whose log keeps its entries, reuses no buffer", async () => {
  await using engine = await EmbeddedEngine.startInMemory();
  const client = engine.client();
  const buffers = countBuffers(client);
  for (const name of ["a", "b", "c"]) await write(client, name);
  expect(buffers()).toBe(3);
});
