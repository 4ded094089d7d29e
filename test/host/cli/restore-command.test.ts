// @group processes
import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { EmbeddedEngine, restoreDirectory } from "../../../src/index.ts";
import { freePort } from "../../../tools/harness/index.ts";
import { command } from "../backup-tools.ts";

let folder: string;
let file: string;
const at = (name: string) => join(folder, name);
const run = (...args: string[]) => command({}, ...args);

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "restore-command-"));
  file = at("backup");
  await using engine = await EmbeddedEngine.start(at("data"));
  const client = engine.client();
  await client.put("kept", "1");
  await client.put("ttl", "1", { ttlMs: 600_000 });
  await client.put("expires", "1", { expiresAt: Date.now() + 600_000 });
  await client.put("held", "1", { lease: await client.grantLease(600_000) });
  expect((await run("snapshot", "save", file, "--data-dir", at("data"))).code).toBe(0);
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

describe("d-engine snapshot", () => {
  it("prints the size of the file, and warns that save ignores the key", async () => {
    const save = ["snapshot", "save", at("second"), "--data-dir", at("data")];
    const { out, err } = await command({ D_ENGINE__BACKUP__KEY: "a".repeat(16) }, ...save);
    const size = ` ${statSync(at("second")).size.toLocaleString("en-US")} bytes,`;
    expect(out).toContain(size);
    expect(err).toContain("second is not encrypted");
    expect((await run("snapshot", "inspect", at("second"))).out).toContain(size);
  });

  it("counts the dropped keys, and says that an application can open the directory", async () => {
    const { out } = await run("snapshot", "restore", file, "--data-dir", at("new"));
    expect(out).toMatch(/keys dropped .*: 1\nyour application can open it/);
    const json = await run("snapshot", "restore", file, "--data-dir", at("other"), "--json");
    expect(JSON.parse(json.out).droppedKeys).toBe(1);
  });

  it("does not suggest sharing a directory that is in use", async () => {
    await restoreDirectory({ file, dataDir: at("new") });
    await using engine = await EmbeddedEngine.start(at("new"));
    expect(await engine.client().getString("kept")).toBe("1");
    const { err } = await run("snapshot", "restore", file, "--data-dir", at("new"));
    expect(err).toContain("stop everything that uses it and move it away");
  });

  it("is suggested for the names that users try", async () => {
    const err = expect.stringContaining("d-engine snapshot --help");
    expect(await run("backup", "--help")).toMatchObject({ code: 0, err });
    expect(await run("restore", file)).toMatchObject({ code: 2, err });
  });
});

describe("a member that was left out of a restore", () => {
  it("is reported by status and verify, and works once it is restored too", async () => {
    const addresses: string[] = [];
    while (addresses.length < 3) addresses.push(`127.0.0.1:${await freePort()}`);
    const initialCluster = addresses.map((address, at) => `${at + 1}=${address}`).join(",");
    const member = (nodeId: number) => ({ dataDir: at(`${nodeId}`), nodeId, initialCluster });
    const start = (id: number) =>
      EmbeddedEngine.start({ ...member(id), listen: addresses[id - 1], segmentBytes: 4 << 20 });
    const endpoints = ["--endpoints", addresses.join(",")];
    for (const id of [1, 2]) await restoreDirectory({ file, ...member(id) });
    await using one = await start(1);
    await using _two = await start(2);
    await one.waitReady({ timeoutMs: 20_000 });
    {
      await using three = await start(3);
      const [ours, other] = [one.identity.clusterId, three.identity.clusterId];
      expect((await run("status", ...endpoints)).out).toContain(
        `warning    the nodes belong to different clusters: node 1, 2 to ${ours}; node 3 to ${other}`,
      );
      const verified = await run("verify", "--endpoints", addresses[0]!, "--timeout", "2s");
      expect(verified.out).toContain(`node 3  belongs to another cluster, ${other}`);
    }
    rmSync(at("3"), { recursive: true });
    await restoreDirectory({ file, ...member(3) });
    await using three = await start(3);
    await three.waitReady({ timeoutMs: 20_000 });
    expect((await run("status", ...endpoints)).out).not.toContain("different clusters");
    expect((await run("verify", ...endpoints)).code).toBe(0);
  }, 60_000);
});
