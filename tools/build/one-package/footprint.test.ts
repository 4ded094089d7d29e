// @group interop
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";

const lib = join(import.meta.dirname, "..", "..", "..", "lib");

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "footprint-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
});

/** Runs `body` in a new process that has imported the package at `from`. It reports with `say`. */
function start(body: string, from = lib) {
  const code = `
    const say = (value) => console.log(JSON.stringify(value));
    const heap = () => (gc(), process.memoryUsage().heapUsed);
    const bare = heap();
    const has = (names) => names.filter((name) => process.moduleLoadList.includes("NativeModule " + name));
    const { EmbeddedEngine, SharedEngine } = require(${JSON.stringify(join(from, "index.cjs"))});
    const { schedule, withLock } = require(${JSON.stringify(join(from, "coordination.cjs"))});
    setInterval(() => undefined, 60_000);
    (async () => {${body}})();`;
  // Machine code would make the heap sizes vary, so all three of V8's compilers are off.
  const interpreted = ["--no-opt", "--no-maglev", "--no-sparkplug"];
  // With `--eval`, Node.js would load `node:crypto` for any script that mentions it.
  const args = ["--expose-gc", ...interpreted, "--eval", "eval(process.argv[1])", code];
  const child = spawn(process.execPath, args, {
    cwd: folder,
    stdio: ["ignore", "pipe", "inherit"],
  });
  const exited = once(child, "exit");
  const kill = async (): Promise<void> => {
    child.kill("SIGKILL");
    await exited;
  };
  onTestFinished(kill);
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return { kill, next: async () => JSON.parse((await lines.next()).value) };
}

const megabyte = 1_000_000;

describe("the packed file", () => {
  it("loads only what a process uses, and needs no files for a takeover", async () => {
    const copy = join(folder, "lib");
    cpSync(lib, copy, { recursive: true });
    const sharing = `
      say({ bytes: heap() - bare, loaded: has(["net", "crypto", "zlib", "worker_threads"]) });
      const engine = await SharedEngine.start("data", { segmentBytes: 4 * 1024 * 1024 });
      const client = engine.client();
      await client.put(String(process.pid), "");
      say({ bytes: heap() - bare, loaded: has(["tls", "http", "http2", "dns", "zlib", "v8"]) });
      for await (const host of engine.hostChanges()) if (host?.isSelf) break;
      say(await withLock(client, "a", async () => (await client.scanPrefix("")).entries.length));`;
    const host = start(sharing, copy);
    const [imported, hosting] = [await host.next(), await host.next(), await host.next()];
    const guest = start(sharing, copy);
    const [, visiting] = [await guest.next(), await guest.next()];
    // Only a node needs checksums and heap statistics.
    expect([imported.loaded, hosting.loaded, visiting.loaded]).toEqual([[], ["zlib", "v8"], []]);
    expect(imported.bytes).toBeLessThan(2.375 * megabyte);
    expect(visiting.bytes).toBeLessThan(7 * megabyte);
    expect(hosting.bytes).toBeLessThan(9.625 * megabyte);
    rmSync(copy, { recursive: true });
    await host.kill();
    // The keys of both processes, and that of the lock.
    expect(await guest.next()).toBe(3);
  });

  // An import keeps in memory all code that it may ever need. A limit in bytes would only follow the
  // product's size, so this lists the folders and libraries instead.
  const client = "base client codec platform proto raft rpc @bufbuild/protobuf";
  const recipes = "base client codec coordination croner";
  const engine = `adapters backup console etcd host jobs kv node server storage @opentelemetry/api
    aws4 bcryptjs bintrees prom-client smol-toml sorted-btree tdigest`;
  it.each([
    { entry: "client", packages: client },
    { entry: "coordination", packages: recipes },
    { entry: "jobs", packages: `${recipes} jobs` },
    { entry: "index", packages: `${client} ${recipes} ${engine}` },
  ])("reads only the code that $entry needs, and each file once", ({ entry, packages }) => {
    const code = `
      const { readFileSync } = fs;
      fs.readFileSync = (path, ...rest) => (console.log(path), readFileSync(path, ...rest));
      require(process.argv[1]);`;
    const args = ["--eval", code, join(lib, `${entry}.cjs`)];
    const files = execFileSync(process.execPath, args, { encoding: "utf8" }).trim().split("\n");
    // The console's page and the other entries have files beside this entry's.
    const others = files.filter((file) => !file.includes(join(lib, "shared")));
    expect(others).toEqual([join(lib, `${entry}.cjs`)]);
    expect(files).toEqual([...new Set(files)]);
    const text = files.map((file) => readFileSync(file, "utf8")).join("");
    const origins = text.matchAll(
      /\/\/ (?:src(?:\/(?:wire|store|member))?|node_modules)\/((?:@[\w-]+\/)?[\w.-]+)\//g,
    );
    expect(new Set([...origins].map(([, name]) => name))).toEqual(new Set(packages.split(/\s+/)));
  });

  it("keeps an idle schedule and its record in less than 5 KB", async () => {
    const { next } = start(`
      const client = (await EmbeddedEngine.startInMemory()).client();
      const farMonth = ((new Date().getMonth() + 6) % 12) + 1;
      const add = async (from, to) => {
        const watch = client.watch({ prefix: "" });
        await watch.ready();
        for (let at = from; at < to; at++) {
          schedule(client, "job" + at, [at % 60, at % 23, 1, farMonth, "*"].join(" "), () => undefined);
        }
        let count = from;
        for await (const { events } of watch) if ((count += events.length) >= to) break;
        await client.put("after", "");
      };
      await add(0, 100);
      const before = heap();
      // In batches: without a compiler, on a busy machine, the writes of one burst would time out.
      for (let from = 100; from < 3_100; from += 100) await add(from, from + 100);
      // The heap's size varies by about 200 KB between runs, which this many schedules outweigh.
      say((heap() - before) / 3_000);`);
    expect(await next()).toBeLessThan(5_000);
  }, 120_000);

  it("serves the console from its own entry", async () => {
    const { next } = start(`
      const engine = await EmbeddedEngine.startInMemory();
      const { consoleHandler } = require(${JSON.stringify(join(lib, "console.cjs"))});
      const server = require("node:http").createServer(consoleHandler(engine));
      await new Promise((listening) => server.listen(0, "127.0.0.1", listening));
      say((await fetch("http://127.0.0.1:" + server.address().port)).status);`);
    expect(await next()).toBe(200);
  });

  it("runs the command line", () => {
    const args = ["--max-old-space-size=64", join(lib, "cli.cjs"), "config", "--help"];
    expect(execFileSync(process.execPath, args, { encoding: "utf8" })).toContain("Usage:");
  });

  it("reports the real file and line in a stack trace", async () => {
    const { next } = start(`try { schedule(); } catch (error) { say(error.stack); }`);
    const [, file, line] = /at \S*schedule \((.*):(\d+):\d+\)/.exec(await next())!;
    expect(readFileSync(file!, "utf8").split("\n")[Number(line) - 1]).toContain("checkSchedule(");
  });
});
