// @group processes
import { cp } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { connect } from "../../src/client/index.ts";
import type { EmbeddedEngine, EngineConfig } from "../../src/host/embedded-engine.ts";
import { freeAddresses, freePort } from "../../tools/harness/index.ts";
import { Authority, hasOpenssl } from "../server/certificates.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";

const ids = [1, 2, 3];
const listOf = (addresses: readonly string[]) =>
  addresses.map((address, at) => `${at + 1}=${address}`).join(",");

/** Starts a three-member cluster with fast elections and captures its log lines. */
async function cluster(config: Partial<EngineConfig> = {}) {
  const base = temporaryDirectory();
  const addresses = await freeAddresses(ids.length);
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

/** Returns the address that `engine` has recorded for member `id`. */
const addressOf = (engine: EmbeddedEngine, id: number) =>
  engine.localNode.status().configuration.members.find((member) => member.id === id)?.address;
const read = (engine: EmbeddedEngine, key: string) =>
  engine.client().getString(key, { consistency: "eventual" });

describe("a cluster whose members change address", () => {
  it("reconnects a moved member within two election timeouts", async () => {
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
    const logged = `node ${id} was known at ${addresses[id - 1]}, and is now at ${moved}; notifying the other members`;
    expect(lines).toContain(logged);
  });

  it("records the new address of its only member", async () => {
    const dataDir = temporaryDirectory();
    const [before, after] = await freeAddresses(ids.length);
    const first = await engineIn(dataDir, { listen: before });
    await first.close();
    const moved = await engineIn(dataDir, { listen: after });
    await expect.poll(() => addressOf(moved, 1)).toBe(after);
    await moved.close();
    // A node that no longer listens keeps its last recorded address.
    const embedded = await engineIn(dataDir);
    expect(addressOf(embedded, 1)).toBe(after);
  });

  it("elects a leader after all members have moved at the same time", async () => {
    const { engines, startAll } = await cluster();
    await Promise.all(engines.map((engine) => engine.close()));
    const addresses = await freeAddresses(ids.length);
    const moved = await startAll(addresses);
    await moved[0]!.waitReady({ timeoutMs: 10_000 });
    expect(await moved[2]!.client().getString("before")).toBe("1");
    const known = () => ids.map((id) => addressOf(moved[0]!, id));
    await expect.poll(known, { timeout: 10_000 }).toEqual(addresses);
  });

  it("does not adopt the address of a node that runs on a copied directory", async () => {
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
    const logged = () => lines.some((line) => line.includes("cannot be trusted"));
    await expect.poll(logged, { timeout: 10_000 }).toBe(true);
    await engines[leaderId - 1]!.client().put("after", "3");
    await expect.poll(() => read(back, "after"), { timeout: 10_000 }).toBe("3");
    ending.abort(new Error("enough"));
    await expect(copy).rejects.toThrow("enough");
  });

  it.skipIf(!hasOpenssl)(
    "stays reachable by a client when members move to hosts with their own certificates (needs openssl)",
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
        // Until the address is recorded, the two moved members know each other only through node 1.
        const recorded = `recorded that node ${id} is at ${listen}`;
        await expect.poll(() => lines.includes(recorded), { timeout: 10_000 }).toBe(true);
      }
      // After this, no node is left at the client's original endpoint.
      await engines[0]!.close();
      await client.put("after", "2", { timeoutMs: 10_000 });
    },
  );
});
