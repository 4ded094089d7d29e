import { cp } from "node:fs/promises";
import { join } from "node:path";
import { connect } from "@d-engine/client";
import { describe, expect, it } from "vitest";
import { Authority, hasOpenssl } from "../../server/test/certificates.js";
import { freePort } from "../../server/test/free-port.js";
import type { EmbeddedEngine, EngineConfig } from "../src/embedded-engine.js";
import { engineIn, temporaryDirectory } from "./engine-in.js";

const ids = [1, 2, 3];
const listOf = (addresses: readonly string[]) =>
  addresses.map((address, at) => `${at + 1}=${address}`).join(",");

async function freeAddresses(): Promise<string[]> {
  const addresses: string[] = [];
  for (const _ of ids) addresses.push(`127.0.0.1:${await freePort()}`);
  return addresses;
}

/** Three members that lead within a moment, and what their loggers were told. */
async function cluster(config: Partial<EngineConfig> = {}) {
  const base = temporaryDirectory();
  const addresses = await freeAddresses();
  const lines: string[] = [];
  const say = (line: string) => void lines.push(line);
  const logger = { debug: say, info: say, warn: say, error: say };
  const directoryOf = (id: number) => join(base, String(id));
  const start = (id: number, at: readonly string[], more: Partial<EngineConfig> = {}) =>
    engineIn(more.dataDir ?? directoryOf(id), {
      nodeId: id,
      initialCluster: listOf(at),
      logger,
      ...config,
      ...more,
    });
  const startAll = (at: readonly string[]) => Promise.all(ids.map((id) => start(id, at)));
  const engines = await startAll(addresses);
  const { leaderId } = await engines[0]!.waitReady({ timeoutMs: 20_000 });
  await engines[0]!.client().put("before", "1");
  return { addresses, engines, leaderId, lines, start, startAll, directoryOf };
}

/** Where a node has it that a member is. */
const addressOf = (engine: EmbeddedEngine, id: number) =>
  engine.localNode.status().configuration.members.find((member) => member.id === id)?.address;
const read = (engine: EmbeddedEngine, key: string) =>
  engine.client().getString(key, { consistency: "eventual" });

describe("members that move", () => {
  it("takes one back within two election timeouts", async () => {
    const { engines, addresses, leaderId, lines, start } = await cluster();
    const id = ids.find((each) => each !== leaderId)!;
    await engines[id - 1]!.close();
    const leader = engines[leaderId - 1]!;
    await leader.client().put("meanwhile", "2");
    const moved = `127.0.0.1:${await freePort()}`;
    const back = await start(id, addresses, { listen: moved, advertise: moved });
    await expect.poll(() => read(back, "meanwhile"), { interval: 10, timeout: 2_000 }).toBe("2");
    for (const engine of engines.filter((each) => each !== engines[id - 1]).concat(back)) {
      await expect.poll(() => addressOf(engine, id), { timeout: 5_000 }).toBe(moved);
    }
    const told = `node ${id} was known at ${addresses[id - 1]}, and is now at ${moved}; the members are told`;
    expect(lines).toContain(told);
  });

  it("records that a node has moved which is alone", async () => {
    const dataDir = temporaryDirectory();
    const [before, after] = await freeAddresses();
    const first = await engineIn(dataDir, { listen: before });
    await first.close();
    const moved = await engineIn(dataDir, { listen: after });
    await expect.poll(() => addressOf(moved, 1)).toBe(after);
    await moved.close();
    // It cannot be called any more, which says nothing new.
    const embedded = await engineIn(dataDir);
    expect(addressOf(embedded, 1)).toBe(after);
  });

  it("has a leader again after all of them have moved at once", async () => {
    const { engines, startAll } = await cluster();
    await Promise.all(engines.map((engine) => engine.close()));
    const addresses = await freeAddresses();
    const moved = await startAll(addresses);
    await moved[0]!.waitReady({ timeoutMs: 10_000 });
    expect(await moved[2]!.client().getString("before")).toBe("1");
    const known = () => ids.map((id) => addressOf(moved[0]!, id));
    await expect.poll(known, { timeout: 10_000 }).toEqual(addresses);
  });

  it("does not follow a copied directory to its address", async () => {
    const { engines, addresses, leaderId, start, directoryOf, lines } = await cluster();
    const id = ids.find((each) => each !== leaderId)!;
    await engines[id - 1]!.close();
    await cp(directoryOf(id), directoryOf(9), { recursive: true });
    const back = await start(id, addresses);
    await engines[leaderId - 1]!.client().put("after", "2");
    await expect.poll(() => read(back, "after"), { timeout: 10_000 }).toBe("2");
    const elsewhere = `127.0.0.1:${await freePort()}`;
    const ending = new AbortController();
    const copy = start(id, addresses, {
      dataDir: directoryOf(9),
      listen: elsewhere,
      advertise: elsewhere,
      signal: ending.signal,
    });
    const told = () => lines.some((line) => line.includes("cannot be relied on"));
    await expect.poll(told, { timeout: 10_000 }).toBe(true);
    await engines[leaderId - 1]!.client().put("after", "3");
    await expect.poll(() => read(back, "after"), { timeout: 10_000 }).toBe("3");
    ending.abort(new Error("enough"));
    await expect(copy).rejects.toThrow("enough");
  });

  it.skipIf(!hasOpenssl)(
    "is followed by a client, each to a host with its own certificate",
    async () => {
      const authority = new Authority(temporaryDirectory());
      const certificateOf = (host: string): Partial<EngineConfig> => {
        const { certFile, keyFile } = authority.issue(host, `IP:${host}`);
        return { tlsCert: certFile, tlsKey: keyFile };
      };
      const first = { tlsCa: authority.caFile, ...certificateOf("127.0.0.1") };
      const { engines, addresses, start, lines } = await cluster(first);
      await using client = await connect(addresses.slice(0, 1), { tls: { ca: authority.ca } });
      const second = certificateOf("127.0.0.2");
      for (const id of [2, 3]) {
        await engines[id - 1]!.close();
        const listen = `127.0.0.2:${await freePort()}`;
        const back = await start(id, addresses, { ...second, listen, advertise: listen });
        await back.waitReady({ timeoutMs: 10_000 });
        await expect
          .poll(async () => (await client.listMembers()).map(({ address }) => address))
          .toContain(listen);
        // Before that the two would know each other only through the first.
        const recorded = `recorded that node ${id} is at ${listen}`;
        await expect.poll(() => lines.includes(recorded), { timeout: 10_000 }).toBe(true);
      }
      // Nobody is left where the client was told to look.
      await engines[0]!.close();
      await client.put("after", "2", { timeoutMs: 10_000 });
    },
  );
});
