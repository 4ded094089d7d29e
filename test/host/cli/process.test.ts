// @group processes
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { CLI, freePort, NodeProcess } from "../../../tools/harness/index.ts";
import { reportsSlowLoop } from "../busy-machine.ts";

let folder: string;
let listen: string;
const started: NodeProcess[] = [];
beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "cli-process-"));
  listen = `127.0.0.1:${await freePort()}`;
});
afterEach(async () => {
  for (const node of started.splice(0)) await node.kill("SIGKILL");
  rmSync(folder, { recursive: true, force: true });
});

describe("d-engine start", () => {
  it("prints its address, data directory and example commands when ready", async () => {
    const node = await startNode();
    expect(node.stdout).toMatch(
      new RegExp(
        `^starting from ${folder}/data …\\n` +
          "(?:re(?:ad|play)ing the log: .*\\n)*" + // said when a start takes long
          `ready: listening on ${listen}, node 1 leads in term 1\\n` +
          `data: {2}${folder}/data\\n` +
          "try, in another terminal.*\\n" +
          `  npx d-engine put greeting hello --endpoints ${listen}\\n` +
          `  npx d-engine get greeting --endpoints ${listen}\\n` +
          `  npx d-engine status --endpoints ${listen}\\n$`,
      ),
    );
  });

  it.each(["SIGINT", "SIGTERM"] as const)(
    "shuts down cleanly on %s and exits with 0",
    async (signal) => {
      const node = await startNode();
      expect((await node.kill(signal)).status).toBe(0);
      expect(node.stdout).toMatch(new RegExp(`${signal}: closing …\\nclosed cleanly\\n$`));
      expect(node.stderr.split("\n").filter((line) => !reportsSlowLoop(line))).toEqual([""]);
    },
  );

  it("lets the heap triple between full garbage collections", async () => {
    const collects =
      'data:text/javascript,process.on("SIGUSR2",()=>{console.error("collects");gc()})';
    const tracing = ["--expose-gc", "--trace-gc-verbose", "--import", collects];
    const node = spawnWith(tracing, []);
    await node.says(/npx d-engine status/);
    node.child.kill("SIGUSR2");
    await node.says(/collects/);
    // V8 may buffer its trace output until the process exits.
    await node.kill("SIGTERM");
    const pattern = /\[HeapController\] Limit: old size: (\d+) KB, new limit: (\d+) KB/g;
    const [, live, limit] = [...node.stdout.matchAll(pattern)].at(-1)!.map(Number);
    // The limit includes the young generation.
    const youngKib = limit! - 3 * live!;
    expect(youngKib).toBeGreaterThanOrEqual(0);
    expect(youngKib).toBeLessThan(live!);
  });

  it("keeps every acknowledged write across kill -9", async () => {
    let node = await startNode();
    for (const value of ["1", "2"]) {
      expect(cli("put", "k", value).status).toBe(0);
      await node.kill("SIGKILL");
      node = await startNode();
      expect(cli("get", "k").stdout).toBe(`${value}\n`);
    }
  });

  it("prints JSON lines with --json", async () => {
    const node = await startNode("--json");
    await node.kill("SIGTERM");
    const lines = node.stdout.trimEnd().split("\n");
    const dataDir = join(folder, "data");
    // A start that takes long also reports its progress.
    const events = lines
      .map((line) => JSON.parse(line))
      .filter(({ event }) => event !== "progress");
    expect(events).toEqual([
      { event: "starting", dataDir },
      { event: "ready", address: listen, dataDir, nodeId: 1, leaderId: 1, term: 1 },
      { event: "closing", signal: "SIGTERM" },
      { event: "closed" },
    ]);
  });

  it("writes structured logs to stderr with --log-level", async () => {
    const node = await startNode("--log-level", "info");
    await node.kill("SIGTERM");
    const [first = ""] = node.stderr.split("\n");
    expect(JSON.parse(first)).toMatchObject({ name: "d-engine", level: 30 });
  });

  it("exits with 1 and names the data directory if it is in use", async () => {
    await startNode();
    const second = cli("start", "--data-dir", join(folder, "data"), "--listen", listen);
    expect(second.status).toBe(1);
    expect(second.stderr).toMatch(/^d-engine: [^\n]*\/data is in use[^\n]*\n$/);
  });

  it("exits with 1 and names the port if it is in use", async () => {
    const blocker = createServer();
    const [, port] = listen.split(":");
    await new Promise<void>((resolve) => blocker.listen(Number(port), "127.0.0.1", resolve));
    const result = cli("start", "--data-dir", join(folder, "data"), "--listen", listen);
    blocker.close();
    expect(result.status).toBe(1);
    expect(result.stderr).toMatch(new RegExp(`^d-engine: cannot listen on ${listen}: [^\\n]*\\n$`));
  });

  it("exits with 6 if the data directory cannot be created", () => {
    writeFileSync(join(folder, "file"), "");
    const result = cli("start", "--data-dir", join(folder, "file/data"), "--listen", listen);
    expect(result.status).toBe(6);
    expect(result.stderr).toMatch(/^d-engine: [^\n]*file[^\n]*\n$/);
  });
});

describe("put and get in a real process", () => {
  it("pass binary data through stdin and stdout unchanged", async () => {
    await startNode();
    const bytes = Buffer.from(Array.from({ length: 100_000 }, (_, at) => at % 256));
    const put = spawnSync(process.execPath, [CLI, "put", "k", "-", "-e", listen], { input: bytes });
    expect(put.status).toBe(0);
    const get = spawnSync(process.execPath, [CLI, "get", "k", "--raw", "-e", listen]);
    expect(get.stdout).toEqual(bytes);
  });
});

describe("backup and join commands", () => {
  it("restore a killed node's data into a new directory", async () => {
    const node = await startNode();
    expect(cli("put", "k", "kept").status).toBe(0);
    const file = join(folder, "backup");
    expect(cli("snapshot", "save", file).status).toBe(0);
    await node.kill("SIGKILL");
    rmSync(join(folder, "data"), { recursive: true });
    const data = ["--data-dir", join(folder, "data")];
    const restored = spawnSync(process.execPath, [CLI, "snapshot", "restore", file, ...data]);
    expect(restored.status).toBe(0);
    await startNode();
    expect(cli("get", "k").stdout).toBe("kept\n");
  });

  it("add a second node while the first is serving", async () => {
    await startNode();
    expect(cli("put", "k", "v").status).toBe(0);
    const second = `127.0.0.1:${await freePort()}`;
    const own = ["--data-dir", join(folder, "data-2"), "--listen", second, "--node-id", "2"];
    await startNode(...own, "--join", listen, "--join-as", "read-only");
    const { members } = JSON.parse(cli("member", "list", "--json").stdout);
    expect(members).toMatchObject([{ id: 1 }, { id: 2, address: second, status: "readOnly" }]);
  });

  it("keep a joining node waiting until its cluster starts", async () => {
    const second = `127.0.0.1:${await freePort()}`;
    const own = ["--data-dir", join(folder, "data-2"), "--listen", second, "--node-id", "2"];
    const joining = spawnNode(...own, "--join", listen, "--log-level", "info");
    await joining.says(/joining: retrying/);
    await startNode();
    await joining.says(/npx d-engine status/);
  });
});

/** Starts a node and waits until it reports that it is ready. */
async function startNode(...more: readonly string[]): Promise<NodeProcess> {
  return await spawnNode(...more).ready();
}

function spawnNode(...more: readonly string[]): NodeProcess {
  return spawnWith([], more);
}

/** `flags` are passed to Node.js itself. */
function spawnWith(flags: readonly string[], more: readonly string[]): NodeProcess {
  const args = ["start", "--data-dir", join(folder, "data"), "--listen", listen, ...more];
  const node = new NodeProcess(args, { execArgs: flags });
  started.push(node);
  return node;
}

/** Runs a command to completion. All commands but `start` connect to this test's node. */
function cli(...args: readonly string[]): {
  status: number | null;
  stdout: string;
  stderr: string;
} {
  const endpoint = args[0] === "start" ? [] : ["--endpoints", listen];
  return spawnSync(process.execPath, [CLI, ...args, ...endpoint], {
    encoding: "utf8",
    timeout: 20_000,
  });
}
