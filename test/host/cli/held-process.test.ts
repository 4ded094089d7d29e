// @group processes
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { StandaloneEngine } from "../../../src/host/standalone-engine.ts";
import { CLI } from "../../../tools/harness/index.ts";

let folder: string;
let server: StandaloneEngine;
const started: ChildProcess[] = [];
beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "held-"));
  server = await StandaloneEngine.start({
    dataDir: join(folder, "data"),
    listen: "127.0.0.1:0",
    segmentBytes: 4 * 1024 * 1024,
  });
  await server.engine.waitReady();
});
afterEach(async () => {
  // Killing d-engine also kills any command that it still runs.
  for (const child of started.splice(0)) child.kill("SIGKILL");
  await server.close();
  rmSync(folder, { recursive: true, force: true });
});

interface Ended {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Spawns the CLI. Tests can send signals to `child`. */
function run(...args: string[]): { child: ChildProcess; ended: Promise<Ended>; out: () => string } {
  const [command = "", name = "", ...rest] = args;
  const endpoints = ["--endpoints", server.address];
  // Use a separate process group, as an interactive shell does.
  const child = spawn(process.execPath, [CLI, command, name, ...endpoints, ...rest], {
    detached: true,
  });
  started.push(child);
  let [stdout, stderr] = ["", ""];
  child.stdout.on("data", (text: Buffer) => {
    stdout += text.toString();
  });
  child.stderr.on("data", (text: Buffer) => {
    stderr += text.toString();
  });
  const ended = new Promise<Ended>((resolve) => {
    child.on("close", (code) => resolve({ code, stdout, stderr }));
  });
  return { child, ended, out: () => stdout };
}

/** Resolves once the command has printed `text`. */
async function printed(of: { out: () => string; child: ChildProcess }, text: string) {
  while (!of.out().includes(text)) {
    await new Promise<void>((resolve) => of.child.stdout!.once("data", () => resolve()));
  }
}

describe.each(["lock", "elect"])("d-engine %s", (kind) => {
  it("passes the fencing token to the command and returns its exit code", async () => {
    const first = await run(
      kind,
      "x",
      "--",
      "sh",
      "-c",
      "echo $D_ENGINE_NAME $D_ENGINE_FENCING_TOKEN; exit 7",
    ).ended;
    const second = await run(kind, "x", "--", "sh", "-c", "echo $D_ENGINE_NAME $D_ENGINE_TOKEN")
      .ended;
    expect([first.code, first.stderr, second.code]).toEqual([7, "", 0]);
    const tokens = [first, second].map(({ stdout }) => Number(stdout.split(" ")[1]));
    expect(tokens[1]).toBeGreaterThan(tokens[0]!);
  });

  it("runs one command at a time and starts the next when the first exits", async () => {
    const file = join(folder, "order");
    const script = `echo in; echo in >> ${file}; read line; echo out >> ${file}`;
    const first = run(kind, "x", "--", "sh", "-c", script);
    await printed(first, "in");
    const second = run(kind, "x", "--", "sh", "-c", script);
    first.child.stdin!.end("go\n");
    expect((await first.ended).code).toBe(0);
    await printed(second, "in");
    second.child.stdin!.end("go\n");
    expect((await second.ended).code).toBe(0);
    expect(readFileSync(file, "utf8")).toBe("in\nout\nin\nout\n");
  });

  it("gives up when --wait elapses, and releases the lock on SIGTERM", async () => {
    const holder = run(kind, "x", "--", "sh", "-c", "echo in; read line");
    await printed(holder, "in");
    const late = await run(kind, "x", "--wait", "300ms", "--", "echo", "never").ended;
    expect([late.code, late.stdout]).toEqual([1, ""]);
    expect(late.stderr).toMatch(/could not be acquired in 300 ms\n$/);
    holder.child.kill("SIGTERM");
    expect((await holder.ended).code).toBe(128 + 15);
    expect((await run(kind, "x", "--wait", "5s", "--", "echo", "mine").ended).stdout).toBe(
      "mine\n",
    );
  });

  it("reports a missing program in one line", async () => {
    const none = await run(kind, "x", "--", "no-such-program").ended;
    expect(none.code).toBe(1);
    expect(none.stderr).toBe("d-engine: cannot run no-such-program: command not found\n");
  });

  it("stops the command and exits with 5 when the lease is lost", async () => {
    const script = "trap 'echo stopped; exit 0' TERM; echo in; while :; do sleep 0.05; done";
    const holder = run(kind, "x", "--ttl", "1s", "--kill-after", "5s", "--", "sh", "-c", script);
    await printed(holder, "in");
    // Suspend the holder for longer than its TTL, like a sleeping laptop.
    holder.child.kill("SIGSTOP");
    await run(kind, "x", "--", "echo", "next").ended;
    holder.child.kill("SIGCONT");
    const { code, stdout, stderr } = await holder.ended;
    expect([code, stdout]).toEqual([5, "in\nstopped\n"]);
    expect(stderr).toContain("another process may have it by now");
  });
});

describe("child processes of a command that runs under a lock", () => {
  const order = (): string => join(folder, "order");
  const next = (): ReturnType<typeof run> =>
    run("lock", "x", "--", "sh", "-c", `echo next >> ${order()}`);

  it.each([
    // Ctrl-C does not reach a script's background jobs.
    "SIGINT",
    "SIGTERM",
    "SIGHUP",
  ] as const)("exit on %s before the lock passes to the next holder", async (signal) => {
    const slow = `(trap "sleep 0.5; echo out >> ${order()}; exit" TERM HUP; echo in; while :; do sleep 0.05; done)`;
    const holder = run("lock", "x", "--", "sh", "-c", `${slow} & wait`);
    await printed(holder, "in");
    const other = next();
    holder.child.kill(signal);
    expect([(await holder.ended).code, (await other.ended).code]).toEqual([
      128 + constants.signals[signal],
      0,
    ]);
    expect(readFileSync(order(), "utf8")).toBe("out\nnext\n");
  });

  it("keep the lock held after the command itself exits", async () => {
    const holder = run(
      "lock",
      "x",
      "--",
      "sh",
      "-c",
      `exec 3<&0; (read go <&3; echo out >> ${order()}) & echo in`,
    );
    await printed(holder, "in");
    await new Promise<void>((resolve) => holder.child.stderr!.once("data", () => resolve()));
    const other = next();
    holder.child.stdin!.end("go\n");
    const { code, stderr } = await holder.ended;
    expect([code, stderr]).toEqual([0, expect.stringContaining("use setsid to detach them")]);
    expect((await other.ended).code).toBe(0);
    expect(readFileSync(order(), "utf8")).toBe("out\nnext\n");
  });

  it("are killed after --kill-after if they ignore signals", async () => {
    const ignoresTerm = "trap '' TERM; echo in; while :; do sleep 0.05; done";
    const holder = run("lock", "x", "--kill-after", "100ms", "--", "sh", "-c", ignoresTerm);
    await printed(holder, "in");
    holder.child.kill("SIGTERM");
    expect((await holder.ended).code).toBe(128 + constants.signals.SIGKILL);
  });

  it("exit when d-engine is killed", async () => {
    const script = "trap 'echo told' INT; sleep 600 & echo in; wait; wait";
    const holder = run("lock", "x", "--", "sh", "-c", script);
    await printed(holder, "in");
    // Once d-engine forwards signals, its process group guard is in place.
    holder.child.kill("SIGINT");
    await printed(holder, "told");
    holder.child.kill("SIGKILL");
    // The output pipe closes only when the last process has exited.
    await holder.ended;
  });

  it("are suspended by Ctrl-Z and do not resume without the lock", async () => {
    const ticks = join(folder, "ticks");
    const script = `echo >> ${ticks}; echo in; while :; do echo >> ${ticks}; sleep 0.01; done`;
    const holder = run("lock", "x", "--ttl", "1s", "--", "sh", "-c", script);
    await printed(holder, "in");
    holder.child.kill("SIGTSTP");
    const count = `wc -c < ${ticks}; sleep 0.3; wc -c < ${ticks}`;
    const [before, after] = (await run("lock", "x", "--", "sh", "-c", count).ended).stdout
      .trim()
      .split("\n");
    expect(after).toBe(before);
    holder.child.kill("SIGCONT");
    expect((await holder.ended).code).toBe(5);
  });
});

it("delivers a single Ctrl-C to the command only once, even if npm forwards it too", async () => {
  const script =
    'process.on("SIGINT", () => console.log("int")); process.stdin.on("end", () => process.exit()).resume(); console.log("in")';
  const holder = run("lock", "x", "--", process.execPath, "-e", script);
  await printed(holder, "in");
  // Signal the whole group, as a terminal does.
  process.kill(-holder.child.pid!, "SIGINT");
  await printed(holder, "int");
  holder.child.kill("SIGINT");
  holder.child.stdin!.end();
  expect(await holder.ended).toMatchObject({ code: 0, stdout: "in\nint\n" });
});

it("prints help for lock and elect", () => {
  for (const kind of ["lock", "elect"]) {
    const { stdout, status } = spawnSync(process.execPath, [CLI, kind, "--help"], {
      encoding: "utf8",
    });
    expect([status, stdout]).toEqual([0, expect.stringContaining("--wait")]);
  }
});
