// @group processes
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { StandaloneEngine } from "../../../src/index.ts";
import { isWindows, skipAllIf } from "../../../tools/checks/platforms/skips.ts";
import { command, scratchFolder } from "../engine-processes.ts";

/** Creates a batch file that runs a script, as npm does for the commands of a package. */
function batchFile(script: string): string {
  const folder = scratchFolder();
  writeFileSync(join(folder, "job.cjs"), script);
  writeFileSync(join(folder, "my job.cmd"), `@"${process.execPath}" "%~dp0job.cjs" %*\r\n`);
  return join(folder, "my job");
}

/** Starts a server, and runs a command under one of its locks. */
async function underLock(...args: readonly string[]) {
  const dataDir = join(scratchFolder(), "data");
  const server = await StandaloneEngine.start({ dataDir, listen: "127.0.0.1:0" });
  onTestFinished(() => server.close());
  const lock = command("lock", "x", "--endpoints", server.address, "--ttl", "8s", "--", ...args);
  return { server, lock };
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

/** Runs cmd.exe, its child and a detached grandchild under a lock. */
async function startTree() {
  const job = batchFile(`
    const stay = "setInterval(() => {}, 1000)";
    const options = { detached: true, stdio: "ignore" };
    const { pid } = require("node:child_process").spawn(process.execPath, ["-e", stay], options);
    setInterval(() => {}, 1000);
    console.log(JSON.stringify([process.ppid, process.pid, pid]));`);
  const { server, lock } = await underLock(job);
  await lock.says(/\]/);
  // Under Wine, the service that lists processes inherits these pipes and keeps them open.
  lock.child.once("exit", () => {
    for (const stream of lock.child.stdio) stream?.destroy();
  });
  const pids: number[] = JSON.parse(lock.stdout);
  onTestFinished(() => {
    for (const pid of pids.filter(isRunning)) process.kill(pid);
  });
  expect(pids.filter(isRunning)).toHaveLength(3);
  return { server, lock, pids };
}

describe("d-engine lock on Windows", () => {
  skipAllIf(!isWindows, "needs Windows");

  it("runs a batch file with its arguments as text, and returns its exit code", async () => {
    const job = batchFile(
      "console.log(JSON.stringify(process.argv.slice(2))); process.exitCode = 7;",
    );
    const args = ["two words", "a&b", "c|d", "<e>", "(f)", "", "g\\", "h;i,j=k", "*"];
    const ended = await (await underLock(job, ...args)).lock.exited;
    expect(ended).toMatchObject({ status: 7, stderr: "" });
    expect(JSON.parse(ended.stdout)).toEqual(args);
  });

  it("runs npm", async () => {
    const ended = await (await underLock("npm", "--version")).lock.exited;
    expect(ended).toMatchObject({ status: 0, stdout: expect.stringMatching(/^\d+\.\d+\.\d+$/m) });
  });

  it("reports a command that does not exist", async () => {
    const { stderr } = await (await underLock("absent")).lock.exited;
    expect(stderr).toContain("cannot run absent: command not found");
  });

  it("ends the whole process tree when the lock is lost", async () => {
    const { server, lock, pids } = await startTree();
    await server.close();
    expect(await lock.exited).toMatchObject({ status: 5 });
    await expect.poll(() => pids.filter(isRunning)).toEqual([]);
  });

  it("ends the whole process tree when it is killed itself", async () => {
    const { lock, pids } = await startTree();
    lock.child.kill();
    await expect.poll(() => pids.filter(isRunning)).toEqual([]);
  });
});
