// @group interop
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { reportSkipped, runClient } from "./foreign-client.ts";
import { ThreeNodes } from "./three-nodes.ts";

const root = join(import.meta.dirname, "..", "..", "..");
const sources = join(import.meta.dirname, "etcd");

const python = ["python3", "/usr/bin/python3"].find(
  (name) => spawnSync(name, ["-c", "import etcd3"]).status === 0,
);
if (python === undefined) {
  reportSkipped("python-etcd3", "no python3 with the etcd3 module (Debian: python3-etcd3)");
}

describe("the etcd API with third-party client libraries", () => {
  let folder: string;
  let cluster: ThreeNodes;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "interop-etcd-"));
    cluster = await ThreeNodes.start(root, join(folder, "data"), ["--etcd", "true"]);
  }, 90_000);

  afterAll(async () => {
    await cluster?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  it("serves the Go client, including its locks and elections", { timeout: 400_000 }, async ({
    skip,
  }) => {
    if (spawnSync("go", ["mod", "download"], { cwd: sources, timeout: 120_000 }).status !== 0) {
      reportSkipped("etcd's Go client", "needs Go 1.24 or later that can download modules");
      skip();
    }
    const program = join(folder, "client");
    const built = spawnSync("go", ["build", "-o", program, "."], {
      cwd: sources,
      timeout: 300_000,
    });
    expect(`${built.stderr}`).toBe("");
    const endpoints = (await cluster.followersFirst()).join(",");
    expect(runClient(program, [endpoints], { timeoutMs: 90_000 })).toHaveLength(7);
  });

  it("serves the etcd3 npm package through a follower", async () => {
    const [follower = ""] = await cluster.followersFirst();
    const args = [join(sources, "node-main.mjs"), follower];
    expect(runClient(process.execPath, args, { timeoutMs: 50_000 })).toHaveLength(5);
  });

  it.runIf(python !== undefined)("serves the Python client through a follower", async () => {
    const [follower = ""] = await cluster.followersFirst();
    const args = [join(sources, "main.py"), follower];
    expect(runClient(python!, args, { timeoutMs: 50_000 })).toHaveLength(6);
  });
});
