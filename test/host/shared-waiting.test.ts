// @group processes quick
import { existsSync } from "node:fs";
import { join } from "node:path";
import { inspect } from "node:util";
import { describe, expect, it } from "vitest";
import { runCli } from "../../src/cli/run-cli.ts";
import { EmbeddedEngine, SharedEngine } from "../../src/index.ts";
import { isWindows, skipAllIf } from "../../tools/checks/platforms/skips.ts";
import { freePort } from "../../tools/harness/index.ts";
import { capture } from "./captured-io.ts";
import { scratchFolder } from "./engine-processes.ts";
import { ended, SharedProcesses } from "./shared-processes.ts";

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

    // Linux shows that the host is stopped, so even the default timeout counts.
    if (process.platform === "linux")
      expect(await failure(client.get("key"))).toMatchObject({ outcome: "rejected" });

    session.abandon();
    await ended(host, "SIGKILL");
    // This call has the default timeout, which counts because no process may take over.
    expect(await failure(client.get("key"))).toMatchObject({
      message: `no process has ${dataDir} open, now that ${who} has left; start a process that may host it`,
    });
    expect(await status(dataDir)).toContain(`no process has ${dataDir} open`);
  });
});

it("stops promising guests that a listening node is alone once another has joined", async () => {
  const [dataDir, listen] = [scratchFolder(), `127.0.0.1:${await freePort()}`];
  await using _first = await EmbeddedEngine.start(dataDir, { ...small, listen });
  expect(existsSync(join(dataDir, "lock/alone"))).toBe(true);
  const joining = { ...small, nodeId: 2, listen: `127.0.0.1:${await freePort()}`, join: [listen] };
  await using _second = await EmbeddedEngine.start(scratchFolder(), joining);
  expect(existsSync(join(dataDir, "lock/alone"))).toBe(false);
});
