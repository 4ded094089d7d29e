// @group processes
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, it, onTestFinished, vi } from "vitest";
import { EmbeddedEngine } from "../../src/host/embedded-engine.ts";
import { SharedEngine } from "../../src/host/shared/shared-engine.ts";
import { StandaloneEngine } from "../../src/host/standalone-engine.ts";
import { startConfigOf } from "../../src/host/start-config.ts";
import { ThreadedEngine } from "../../src/host/thread/threaded-engine.ts";
import { temporaryDirectory } from "./engine-in.ts";

const engines = { SharedEngine, EmbeddedEngine, StandaloneEngine, ThreadedEngine };

it.each(Object.entries(engines))("%s.start rejects a missing dataDir", async (_, engine) => {
  const start = engine.start.bind(engine) as (config?: unknown) => Promise<unknown>;
  const configs = [undefined, null, {}, { dataDir: 5 }, ""];
  for (const config of configs) {
    await expect(start(config)).rejects.toMatchObject({
      code: "INVALID_REQUEST",
      message: expect.stringContaining("dataDir must be the path of a directory"),
    });
  }
});

it("suggests the intended name for a misspelled setting, and quotes a number given as a string", async () => {
  const config = { dataDir: "never-made", nodeId: "1", electionTimeout: 5 };
  await expect(EmbeddedEngine.start(config as never)).rejects.toThrow(
    'electionTimeout is not a setting, did you mean electionTimeoutMs?; nodeId must be an integer from 1 to 2^32 - 1, got "1"',
  );
});

it.each([
  ["SharedEngine", SharedEngine],
  ["EmbeddedEngine", EmbeddedEngine],
  ["ThreadedEngine", ThreadedEngine],
])("%s.start accepts settings as a second argument", async (_, engine) => {
  const start = engine.start.bind(engine) as (...given: unknown[]) => Promise<unknown>;
  await expect(start("never-made", { electionTimeoutMs: -1 })).rejects.toThrow("electionTimeoutMs");
});

it.each([false, true])("SharedEngine takes localReads with inThread: %s", async (inThread) => {
  const start = vi.spyOn(ThreadedEngine, "start");
  onTestFinished(() => start.mockRestore());
  await using _ = await SharedEngine.start(temporaryDirectory(), { inThread, localReads: false });
  expect(start.mock.calls).toMatchObject(inThread ? [[{ localReads: false }]] : []);
});

it("points out a misspelled dataDir option", async () => {
  await expect(SharedEngine.start({ datadir: "./data" } as never)).rejects.toThrow(
    "got only datadir",
  );
});

it("accepts a directory as a file: URL, and refuses other URLs", async () => {
  const path = join(temporaryDirectory(), "with space");
  const settings = { segmentBytes: 4 * 1024 * 1024 };
  const url = pathToFileURL(path);
  await using host = await SharedEngine.start(url, settings);
  await host.client().put("a", "1");
  for (const config of [url.href, { dataDir: url }, path]) {
    await using engine = await SharedEngine.start(config);
    expect(await engine.client().getString("a")).toBe("1");
  }
  await expect(EmbeddedEngine.start(new URL("https://localhost/data"))).rejects.toThrow(
    "dataDir must be a path or a file: URL",
  );
});

it.each([":memory:", "file:data", "memory://a"])("keeps %s as the name of a directory", (name) => {
  expect(startConfigOf(name).dataDir).toBe(name);
});

it("starts each in-memory engine empty, and refuses a directory for it", async () => {
  await using first = await EmbeddedEngine.startInMemory();
  await first.client().put("a", "1");
  await using second = await EmbeddedEngine.startInMemory();
  expect(await second.client().get("a")).toBeUndefined();
  await expect(EmbeddedEngine.startInMemory({ dataDir: "./data" } as never)).rejects.toThrow(
    "startInMemory: dataDir must not be set",
  );
});

it("runs an in-memory engine in a process that may not write files", () => {
  const program = `const engine = await require("d-engine").EmbeddedEngine.startInMemory({ snapshotEntries: 10 });
    for (let at = 0; at < 100; at++) await engine.client().put("a", String(at));
    console.log(await engine.client().getString("a"));
    await engine.close();`;
  const flag = process.allowedNodeEnvironmentFlags.has("--permission")
    ? "--permission"
    : "--experimental-permission";
  const args = [flag, "--allow-fs-read=*", "--no-warnings", "-e", `(async () => { ${program} })()`];
  const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
  expect({ stdout, stderr }).toEqual({ stdout: "99\n", stderr: "" });
});

it("warns once of a backup variable whose name a .env file has garbled", () => {
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => {
    warn.mockRestore();
    vi.unstubAllEnvs();
  });
  for (const name of ["\ufeffSHOP_BACKUP_TO", "\nD_ENGINE__BACKUP__KEY", "\tSHOP_PORT"]) {
    vi.stubEnv(name, "made-up");
  }
  for (const _ of [1, 2]) startConfigOf("./data");
  expect(warn.mock.calls).toEqual([
    [expect.stringContaining("SHOP_BACKUP_TO is not set"), { code: "D_ENGINE_ENVIRONMENT" }],
  ]);
});
