// @group processes
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { describe, expect, it, onTestFinished } from "vitest";
import { EngineError } from "../../src/base/errors.ts";
import { nodeElectionDeps } from "../../src/host/shared/election-deps.ts";
import { HostElection } from "../../src/host/shared/host-election.ts";
import { EmbeddedEngine, SharedEngine } from "../../src/index.ts";
import { ended } from "./shared-processes.ts";

function newDirectory(): string {
  const root = mkdtempSync(join(tmpdir(), "d-engine-greedy-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  return join(root, "data");
}

function useUp(resource: string, dataDir: string, settings = {}) {
  const args = [
    `${import.meta.dirname}/greedy-worker.mjs`,
    resource,
    dataDir,
    JSON.stringify(settings),
  ];
  const child = spawn("sh", ["-c", 'ulimit -n 256 && exec "$@"', "sh", process.execPath, ...args], {
    env: { ...process.env, UV_THREADPOOL_SIZE: "4", UV_USE_IO_URING: "0" },
    stdio: ["pipe", "pipe", "inherit"],
  });
  onTestFinished(async () => void (await ended(child, "SIGKILL")));
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return { pid: child.pid, next: async () => JSON.parse((await lines.next()).value ?? '"exited"') };
}

describe.skipIf(process.platform === "win32")(
  "an engine in a greedy application (needs sh)",
  () => {
    it.each([{}, { inThread: true }])(
      "never waits for the thread pool with %j",
      async (settings) => {
        expect(await useUp("pool", newDirectory(), settings).next()).toBe("closed");
      },
    );

    it("reads pages while the process has no free descriptor", async () => {
      expect(await useUp("descriptors", newDirectory()).next()).toEqual(["EMFILE", 7, "EMFILE", 7]);
    });

    it("takes over in few iterations, and is named as host once it has served a call", async () => {
      const dataDir = newDirectory();
      await using host = await EmbeddedEngine.start(dataDir);
      await using guest = await SharedEngine.start(dataDir, { mayHost: false });
      const successor = useUp("loop", dataDir);
      expect(await successor.next()).toBe("guest");
      await host.close();
      await guest.client().put("key", "value");
      expect(guest.host?.pid).toBe(successor.pid);
      // About 12 are needed, and more if other processes take the CPU. There are 100 file calls.
      expect(await successor.next()).toBeLessThan(50);
    });
  },
);

it("retries a takeover that lacked a descriptor or found its port in use", async () => {
  const dataDir = newDirectory();
  await using host = await EmbeddedEngine.start(dataDir);
  const faults: Error[] = [];
  const election = await HostElection.open(
    { dataDir },
    {
      ...nodeElectionDeps,
      startEngine: (...args) =>
        faults.length > 0 ? Promise.reject(faults.pop()) : nodeElectionDeps.startEngine(...args),
    },
  );
  onTestFinished(() => election.close());
  faults.push(
    new EngineError("INVALID_ADDRESS", "the port is in use"),
    new EngineError("INVALID_REQUEST", "tls_cert cannot be read", { cause: { code: "EMFILE" } }),
  );
  await host.close();
  await expect.poll(() => election.failure ?? election.host.current?.isSelf).toBe(true);
});
