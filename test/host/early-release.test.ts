// @group processes
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { RELEASE_TIMEOUT_MS } from "../../src/client/api/kv/release.ts";
import { acquireLock, tryLock } from "../../src/coordination/index.ts";
import { EmbeddedEngine, SharedEngine } from "../../src/index.ts";
import { scratchFolder } from "./engine-processes.ts";

function worker(role: "host" | "script", dataDir: string) {
  const args = [join(import.meta.dirname, "release-worker.mjs"), role, dataDir];
  const child = spawn(process.execPath, args, { stdio: ["pipe", "pipe", "inherit"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  return child;
}

it("keeps a script alive until the release of its lock is durable", async () => {
  const dataDir = join(scratchFolder(), "data");
  expect(await once(worker("script", dataDir), "exit")).toEqual([0, null]);
  await using engine = await EmbeddedEngine.start(dataDir);
  await using lock = await tryLock(engine.client(), "a");
  expect(lock).toBeDefined();
});

it("repeats a guest's release if the host is killed between the answer and the sync", async () => {
  const dataDir = join(scratchFolder(), "data");
  const host = worker("host", dataDir);
  await once(host.stdout, "data");
  await using guest = await SharedEngine.start(dataDir, { mayHost: false });
  const lock = await acquireLock(guest.client(), "a", { ttlMs: 600_000 });
  const withheld = once(host.stdout, "data");
  const startMs = performance.now();
  await lock.release();
  // Without an early answer, `release` would have waited for its timeout.
  expect(performance.now() - startMs).toBeLessThan(RELEASE_TIMEOUT_MS - 100);
  await withheld;
  host.kill("SIGKILL");
  await once(host, "exit");
  await using next = await EmbeddedEngine.start(dataDir);
  await using again = await acquireLock(next.client(), "a", { timeoutMs: 20_000 });
  expect(again.token).toBeGreaterThan(lock.token);
});
