// @group processes quick
import { createWriteStream, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { withLock } from "../../src/coordination/index.ts";
import {
  EmbeddedEngine,
  type EngineClient,
  restoreDirectory,
  ThreadedEngine,
} from "../../src/index.ts";
import { queue } from "../../src/jobs/index.ts";
import { freePort } from "../../tools/harness/index.ts";
import { command } from "./backup-tools.ts";
import { addTenantJobs, expectTenantJobs } from "./tenant-jobs.ts";

const dayMs = 86_400_000;
const small = { segmentBytes: 4 << 20 };
let folder: string;
const at = (name: string) => join(folder, name);
const tokenOf = (client: EngineClient) => withLock(client, "stock", ({ token }) => token);

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "restored-store-"));
  await using engine = await EmbeddedEngine.start({ ...small, dataDir: at("original") });
  const client = engine.client();
  await client.put("login", "1", { ttlMs: 30 * dayMs });
  await client.put("ban", "1", { expiresAt: Date.now() + dayMs });
  await queue(client, "mails").add("old");
  await addTenantJobs(queue(client, "tenants"));
  await engine.auth.addUser("root", { password: "a password for the test" });
  await engine.auth.grantRole("root", "root");
  await engine.auth.enable();
  await withLock(client, "stock", async () => {
    await client.put("code", "1", { ttlMs: 100 });
    await pipeline(engine.admin.downloadSnapshot(), createWriteStream(at("backup")));
  });
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

async function restored(name: string): Promise<EmbeddedEngine> {
  await restoreDirectory({ file: at("backup"), dataDir: at(name) });
  const engine = await EmbeddedEngine.start({ ...small, dataDir: at(name) });
  onTestFinished(() => engine.close());
  return engine;
}

/** Runs the backup's job, a new one and a lock, and returns their tokens. */
async function use(client: EngineClient): Promise<number[]> {
  const watch = client.watch("new");
  await watch.ready();
  const { revision } = await client.put("new", "1");
  expect((await watch.next()).value).toMatchObject({ revision });
  await watch.return?.();
  await client.put("new", "2");
  expect((await client.range("new", { revision })).entries[0]?.modRevision).toBe(revision);
  expect(await client.getString("login")).toBe("1");
  expect(await client.getString("ban")).toBe("1");

  const mails = queue<string>(client, "mails");
  await mails.add("new", { id: "new" });
  const ran = new Map<string, number>();
  await using _worker = mails.work(({ data, token }) => void ran.set(data, token));
  await mails.result("new");
  expect([...ran.keys()]).toEqual(["old", "new"]);
  return [revision, ...ran.values(), await tokenOf(client)];
}

describe("a restored node", () => {
  it("issues no token twice if the same backup is restored again", async () => {
    const first = await restored("first");
    const tokens = await use(first.client());
    await first.close();
    const again = await use((await restored("second")).client());
    expect(Math.min(...again)).toBeGreaterThan(Math.max(...tokens));
    const { out } = await command({}, "put", "new", "3", "--json", "--data-dir", at("second"));
    expect(JSON.parse(out).revision).toBeGreaterThan(Math.max(...again));
  });

  it("keeps the deadlines, group rates and schedules of a queue", async () => {
    const jobs = queue((await restored("tenants")).client(), "tenants");
    const ran = new Set<unknown>();
    await using _ = jobs.work(({ data }) => void ran.add(data), { onError: () => undefined });
    await expectTenantJobs(jobs, ran);
  });

  it("removes a key whose TTL ends, and reads from a cache in another thread", async () => {
    await restoreDirectory({ file: at("backup"), dataDir: at("thread") });
    await using engine = await ThreadedEngine.start({
      ...small,
      dataDir: at("thread"),
      localReads: true,
    });
    const client = engine.client();
    await expect.poll(() => client.get("code")).toBeUndefined();
    await use(client);
  });
});

describe("a restored cluster", () => {
  it("takes its revision from the clock before any write, without its last member", async () => {
    const initialCluster: Record<number, string> = {};
    for (const id of [1, 2, 3]) initialCluster[id] = `127.0.0.1:${await freePort()}`;
    const member = (nodeId: number) => ({ dataDir: at(`${nodeId}`), nodeId, initialCluster });
    const start = async (id: number) => {
      const config = { ...small, ...member(id), listen: initialCluster[id] };
      const engine = await EmbeddedEngine.start({ ...config, clusterSecret: "s".repeat(32) });
      onTestFinished(() => engine.close());
      return engine;
    };
    for (const id of [1, 2, 3]) await restoreDirectory({ file: at("backup"), ...member(id) });
    const startedMicros = Date.now() * 1_000;
    const [one] = [await start(1), await start(2)];
    await one.waitReady({ timeoutMs: 20_000 });
    const tokens = await use(one.client());
    expect(Math.min(...tokens)).toBeGreaterThan(startedMicros);
    expect(Math.max(...tokens)).toBeLessThan(Date.now() * 1_000);

    const three = await start(3);
    await three.waitReady({ timeoutMs: 20_000 });
    expect(await three.client().getString("new")).toBe("2");
    // A member that has just started may forward that read, and apply the write only later.
    const own = () => three.client().range("new", { consistency: "eventual" });
    await expect.poll(async () => (await own()).entries[0]?.createRevision).toBe(tokens[0]);
  }, 60_000);
});
