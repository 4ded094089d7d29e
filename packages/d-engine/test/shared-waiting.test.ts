import { join } from "node:path";
import { inspect } from "node:util";
import { acquireLock } from "@d-engine/coordination";
import { describe, expect, it, onTestFailed } from "vitest";
import { isWindows, skipAllIf } from "../../../tools/checks/platforms/skips.js";
import { runCli } from "../src/cli/run-cli.js";
import { SharedEngine } from "../src/index.js";
import { keptLines } from "./backup-tools.js";
import { capture } from "./captured-io.js";
import { scratchFolder } from "./engine-processes.js";
import { ended, SharedProcesses } from "./shared-processes.js";

const small = { segmentBytes: 4 << 20 };
const failure = (call: Promise<unknown>) => call.then(undefined, (error: Error) => error);

async function startIdle(processes: SharedProcesses) {
  const child = processes.start("read", "stay");
  const readers = () => processes.having("read").map(({ pid }) => pid);
  await expect.poll(readers, { timeout: 40_000 }).toContain(child.pid);
  return child;
}

async function status(dataDir: string, ...more: readonly string[]) {
  const { io, result } = capture();
  await runCli(["status", "--data-dir", dataDir, "--timeout", "200ms", ...more], io);
  return result().out;
}

describe("a guest", () => {
  skipAllIf(isWindows, "suspends processes with SIGSTOP");

  it("waits for a successor that gets no CPU time, and keeps its locks", async () => {
    const dataDir = join(scratchFolder(), "data");
    await using processes = new SharedProcesses(dataDir, small);
    const [host, successor] = [await startIdle(processes), await startIdle(processes)];
    const { lines, logger } = keptLines();
    onTestFailed(() => console.error(lines, processes.errors, successor.signalCode));
    await using guest = await SharedEngine.start(dataDir, {
      logger,
      mayHost: false,
      requestTimeoutMs: 2_500,
    });
    const client = guest.client();
    // A stall of this process for a third of the TTL can cost the lock, so leave room for a busy machine.
    const lock = await acquireLock(client, "l", { ttlMs: 6_000 });

    successor.kill("SIGSTOP");
    await ended(host, "SIGKILL");
    const waitFor = (timeoutMs: number) => failure(client.get("key", { timeoutMs }));
    const who = `process ${successor.pid} (shared-worker.mjs) is taking over ${dataDir}`;
    const timedOut = { outcome: "rejected", message: expect.stringContaining(who) };
    await expect.poll(() => waitFor(100)).toMatchObject(timedOut);
    // More writes than may be in flight, so that some of them wait in the queue.
    const puts = Array.from({ length: 1_100 }, (_, at) => client.put(`key/${at}`, ""));
    const streams = [client.watch("key").ready(), client.watchMembership().next()];
    const calls = Promise.allSettled([
      ...puts,
      ...streams,
      client.get("key"),
      guest.admin.status(),
    ]);
    expect(await waitFor(6_500)).toMatchObject(timedOut);
    successor.kill("SIGCONT");

    expect((await calls).filter(({ status }) => status === "rejected")).toEqual([]);
    await lock.put("key", "still held");
  });

  it("names the host's process and the directory in errors and in status", async () => {
    const dataDir = join(scratchFolder(), "data");
    await using processes = new SharedProcesses(dataDir, small);
    const host = await startIdle(processes);
    await using guest = await SharedEngine.start(dataDir, {
      mayHost: false,
      requestTimeoutMs: 1_000,
    });
    const client = guest.client();
    const session = await client.openSession();
    const who = `process ${host.pid} (node shared-worker.mjs)`;
    const soon = { timeoutMs: 200 };

    host.kill("SIGSTOP");
    const silent = `${who} has ${dataDir} open but did not respond in time: if it is suspended, resume`;
    const calls = [
      ...[session.put("key", "", soon), client.get("key", soon), client.put("key", "", soon)],
      ...[client.watch("key", soon).ready(), client.watch("key", soon).next()],
      ...[client.watchMembership(soon).next(), guest.admin.status(soon), guest.waitReady(soon)],
    ];
    const [errors, shown] = await Promise.all([Promise.all(calls.map(failure)), status(dataDir)]);
    for (const error of errors) {
      expect(error).toMatchObject({ message: expect.stringContaining(silent) });
      expect(inspect(error)).not.toContain("unix:");
    }
    expect(errors.slice(0, 2)).toMatchObject([{ outcome: "unknown" }, { outcome: "rejected" }]);
    expect(shown).toContain(silent);
    expect(JSON.parse(await status(dataDir, "--json")).host).toMatchObject({ pid: host.pid });

    session.abandon();
    await ended(host, "SIGKILL");
    // This call has the default timeout, which counts because no process may take over.
    expect(await failure(client.get("key"))).toMatchObject({
      message: `no process has ${dataDir} open, now that ${who} has left; start a process that may host it`,
    });
    expect(await status(dataDir)).toContain(`no process has ${dataDir} open`);
  });
});
