import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { blocksOf } from "../readme/blocks.js";
import { readText } from "../tidy/checkout.js";
import { findDeadLinks } from "../tidy/links.js";
import { nodeBinary } from "./node-binary.mjs";
import { runTool } from "./run-tool.js";
import { userEnvironment } from "./user-environment.js";
import { userTool } from "./user-tools.js";

const root = join(import.meta.dirname, "..", "..", "..");
const timeoutMs = 600_000; // the machine may be busy
/** The README's limits for the code, and for the manual and examples. See also `footprint.test.ts`. */
const megabytesMax = { code: 8, rest: 2 };
const roundsOfEach = 10;

/** Increments a shared counter under a lock. Runs in any number of processes. */
const counting = `
import { SharedEngine } from "d-engine";
import { withLock } from "d-engine/coordination";

const engine = await SharedEngine.start("./data");
const client = engine.client();
// On a busy machine, a takeover can outlast the default timeout.
const patience = { timeoutMs: 60_000 };
for (let round = 0; round < ${roundsOfEach}; round++) {
  await withLock(client, "count", async () => {
    const count = Number((await client.getString("count", patience)) ?? 0);
    await client.put("count", String(count + 1), patience);
  });
}
await engine.close();
`;

let folder: string;
let archive: string;
/** A project in which npm has installed the package. */
let project: string;

const env = userEnvironment();
function run(cwd: string, ...[command = "", ...args]: readonly string[]): Promise<string> {
  return runTool(command, args, { cwd, env });
}

function makeProject(name: string, files: Readonly<Record<string, string>> = {}): string {
  const path = join(folder, name);
  mkdirSync(path);
  const all = { "package.json": '{ "private": true }', "count.mjs": counting, ...files };
  for (const [file, text] of Object.entries(all)) writeFileSync(join(path, file), text);
  return path;
}

const devTool = (command: string) => join(root, "node_modules", ".bin", command);
const installed = (path: string) => join(project, "node_modules", "d-engine", path);
const readInstalled = (path: string) => readFileSync(installed(path), "utf8");
function megabytesIn(path: string): number {
  const files = readdirSync(path, { recursive: true, encoding: "utf8" });
  return files.reduce((sum, file) => sum + statSync(join(path, file)).size, 0) / 2 ** 20;
}

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "one-package-"));
  const packing = ["pack", "--silent", "--pack-destination", folder];
  archive = join(folder, (await runTool("npm", packing, { cwd: root })).trim());
  project = makeProject("npm");
  await run(project, "npm", "install", "--offline", archive);
}, timeoutMs);

afterAll(() => rmSync(folder, { recursive: true, force: true }));

describe("the archive built by npm pack", () => {
  it("installs as a single package that is no larger than the README says", () => {
    const modules = join(project, "node_modules");
    expect(readdirSync(modules).filter((name) => !name.startsWith("."))).toEqual(["d-engine"]);
    const code = megabytesIn(installed("lib"));
    expect(code).toBeLessThan(megabytesMax.code);
    expect(megabytesIn(modules) - code).toBeLessThan(megabytesMax.rest);
  });

  it(
    "passes publint and overrides no dependencies",
    async () => {
      await run(project, devTool("publint"), "run", "--strict", archive);
      expect(JSON.parse(readInstalled("package.json"))).not.toHaveProperty("overrides");
    },
    timeoutMs,
  );

  it(
    "passes Are the Types Wrong",
    async () => {
      const adapters = readdirSync(installed("lib/adapters"))
        .filter((name) => name.endsWith(".cjs"))
        .map((name) => `adapters/${basename(name, ".cjs")}`);
      await run(project, devTool("attw"), archive, "--include-entrypoints", ...adapters);
    },
    timeoutMs,
  );

  it("has the manual, whose pages for users need nothing outside the package", () => {
    const forContributors = /^(?:ARCHITECTURE|CONTRIBUTING|docs\/internals\/.*)\.md$/;
    const pages = readdirSync(installed(""), { recursive: true, encoding: "utf8" }).filter(
      (path) => path.endsWith(".md") && !forContributors.test(path),
    );
    expect(pages).toEqual(expect.arrayContaining(["README.md", "docs/api/client.md"]));
    const targets = {
      exists: (path: string) => existsSync(installed(path)),
      readText: readInstalled,
    };
    expect(pages.flatMap((page) => findDeadLinks(page, readInstalled(page), targets))).toEqual([]);
    const manual = pages.filter((page) => page !== "CHANGELOG.md");
    expect(manual.filter((page) => readInstalled(page).includes("@d-engine/"))).toEqual([]);
  });

  it.for([
    { manager: "npm", add: "install --offline FILE", execute: ["exec", "--"] },
    { manager: "pnpm", add: "add --offline FILE", execute: ["exec"] },
    { manager: "yarn", add: "add FILE", execute: [] },
    { manager: "npm", add: "install --offline CLONE", execute: ["exec", "--"] },
    { manager: "pnpm", add: "add --offline CLONE", execute: ["exec"] },
    { manager: "yarn", add: "add d-engine@portal:CLONE", execute: [] },
  ] as const)(
    "works after $manager $add: two processes share a lock, and the CLI reads their result",
    { timeout: timeoutMs },
    async ({ manager, add, execute }) => {
      const command = manager === "npm" ? manager : await userTool(manager);
      const cwd = makeProject(`${manager} ${add}`.replace(/\W+/g, "-"), { "yarn.lock": "" });
      await run(cwd, command, ...add.replace("FILE", archive).replace("CLONE", root).split(" "));
      const execution = (...args: readonly string[]) => run(cwd, command, ...execute, ...args);
      await Promise.all([1, 2].map(() => execution("node", "count.mjs")));
      const printed = await execution("d-engine", "get", "count", "--data-dir", "data");
      expect(printed.trim()).toBe(String(2 * roundsOfEach));
    },
  );
});

/** Runs `app.mjs` under nodemon with its default settings, until the test ends. */
function underNodemon(command: string, cwd: string): { text: string } {
  const nodemon = spawn(command, ["app.mjs"], {
    cwd,
    env: { ...env, NO_UPDATE_NOTIFIER: "1" },
    detached: true,
  });
  onTestFinished(async () => {
    process.kill(-nodemon.pid!, "SIGKILL");
    await once(nodemon, "close");
  });
  const output = { text: "" };
  nodemon.stdout.on("data", (chunk) => (output.text += chunk));
  return output;
}

const requiring = (body: string) => `
const engine = require("d-engine");
const { withLock } = require("d-engine/coordination");
${body}`;

describe("a project that installed the archive", () => {
  it(
    "can require() it on the oldest supported Node.js and gets the same classes as with import",
    async () => {
      const node = await nodeBinary(root, "26.0.0");
      const code = requiring(`
        (async () => {
          const imported = await import("d-engine/client");
          const shared = await engine.SharedEngine.start("./required");
          const token = await withLock(shared.client(), "a", async (lock) => lock.token);
          const jobs = require("d-engine/jobs").queue(shared.client(), "q");
          jobs.work("./double.cjs");
          console.log(await jobs.result((await jobs.add(21)).id));
          require("d-engine/console").consoleHandler(shared, { origins: ["http://ops.test"] });
          await shared.close();
          console.log(process.version, token > 0, imported.EngineError === engine.EngineError);
        })();`);
      writeFileSync(join(project, "main.cjs"), code);
      writeFileSync(join(project, "double.cjs"), "module.exports = (job) => 2 * job.data;");
      expect(await run(project, node, "main.cjs")).toBe("42\nv26.0.0 true true\n");
    },
    timeoutMs,
  );

  it.each(['nodeFileStorage("./data")', "new MemoryStorage()"])(
    "runs the reference's example of startCustom on %s",
    async (storage) => {
      const page = readInstalled("docs/api/engines.md");
      const [, example = ""] = /^#### EmbeddedEngine.startCustom$.*?^```ts\n(.*?)^```/ms.exec(
        page,
      )!;
      expect(example).toContain(storage);
      const compilerOptions = {
        ...{ target: "es2022", module: "nodenext", lib: ["es2022", "esnext.disposable"] },
        ...{ strict: true, types: ["node"], typeRoots: [join(root, "node_modules", "@types")] },
      };
      const cwd = makeProject(storage.replace(/\W+/g, "-"), {
        "main.mts": withCounter(example.replace(/(?<=const storage = ).*/, `${storage};`)),
        "tsconfig.json": JSON.stringify({ compilerOptions, files: ["main.mts"] }),
      });
      symlinkSync(join(project, "node_modules"), join(cwd, "node_modules"));
      await run(cwd, process.execPath, join(root, "node_modules/typescript/bin/tsc"), "-p", ".");
      expect(await run(cwd, process.execPath, "main.mjs")).toBe("1 2\n");
    },
    timeoutMs,
  );

  it(
    "runs two copies of the README's first example under nodemon",
    async () => {
      const [, example = ""] = /Save this as `app.mjs`:\n+```js [^\n]*\n(.*?)^```/ms.exec(
        readText("README.md"),
      )!;
      // Inside a dot folder, nodemon also watches hidden files.
      const cwd = makeProject(".nodemon", { "app.mjs": example });
      symlinkSync(join(project, "node_modules"), join(cwd, "node_modules"));
      const nodemon = await userTool("nodemon");
      const outputs = [1, 2].map(() => underNodemon(nodemon, cwd));
      const mails = () =>
        outputs.flatMap(({ text }) => text.match(/\d+(?= sends the mail)/g) ?? []);
      const restarts = () =>
        outputs.map(({ text }) => text.match(/restarting due to changes/g)?.length ?? 0);
      const senderOf = (count: number) =>
        mails().find((pid, _, all) => all.filter((each) => each === pid).length >= count);
      await expect.poll(() => senderOf(3), { timeout: 60_000 }).toBeDefined();
      // Each of the two JSON files of a new directory may trigger a restart, so ignore earlier senders.
      const [sender, before] = [senderOf(3), restarts()];
      for (const { text } of outputs)
        expect(text.match(/starting `node/g)!.length).toBeLessThanOrEqual(3);
      await expect.poll(() => senderOf(8), { timeout: 60_000 }).toBe(sender);

      process.kill(Number(sender), "SIGKILL");
      const others = () => mails().filter((pid) => pid !== sender).length;
      const earlier = others();
      await expect.poll(others, { timeout: 60_000 }).toBeGreaterThan(earlier + 3);
      expect(restarts()).toEqual(before);
    },
    timeoutMs,
  );

  const test = `test("locks", async () => {
    const shared = await engine.SharedEngine.start("./tested");
    await withLock(shared.client(), "a", async () => undefined);
    await shared.close();
  }, 60_000);`;

  /** `timers` names the object that controls fake timers. Without help, a job would wait 10 s. */
  const delayTests = (timers: string) => `
    const day = 86_400_000;
    const moves = {
      skipTime: (memory) => memory.skipTime(day),
      advanceTimersByTime: () => ${timers}.advanceTimersByTime(day),
      advanceTimersByTimeAsync: () => ${timers}.advanceTimersByTimeAsync(day),
      setSystemTime: () => ${timers}.setSystemTime(Date.now() + day),
    };
    for (const [name, move] of Object.entries(moves)) for (const isEarly of [true, false]) {
      test(name + (isEarly ? ", faked before the start" : ", faked after the add"), async () => {
        ${timers}.useRealTimers();
        if (isEarly) ${timers}.useFakeTimers();
        const memory = await engine.EmbeddedEngine.startInMemory();
        const reminders = queue(memory.client(), "reminders");
        reminders.work(() => "sent");
        const { id } = await reminders.add("ann", { delayMs: day });
        await memory.skipTime(0);
        if (!isEarly) ${timers}.useFakeTimers();
        await move(memory);
        await reminders.result(id, { timeoutMs: 5_000 });
        await memory.close();
      }, 60_000);
    }`;

  it(
    "can be tested with Jest without configuration",
    async () => {
      const tests = `const { queue } = require("d-engine/jobs");\n${test}${delayTests("jest")}`;
      writeFileSync(join(project, "jest.test.js"), requiring(tests));
      await run(project, await userTool("jest"), "jest.test.js");
    },
    timeoutMs,
  );

  it(
    "can be tested with Vitest without configuration",
    async () => {
      writeFileSync(
        join(project, "vitest.spec.mjs"),
        `import * as engine from "d-engine";
        import { withLock } from "d-engine/coordination";
        import { queue } from "d-engine/jobs";
        import { test, vi } from "vitest";
        ${test}${delayTests("vi")}`,
      );
      symlinkSync(join(root, "node_modules", "vitest"), join(project, "node_modules", "vitest"));
      const vitest = join(root, "node_modules", "vitest", "vitest.mjs");
      await run(project, process.execPath, vitest, "run", "vitest.spec.mjs");
    },
    timeoutMs,
  );

  it(
    "can be bundled into one file with the command given in docs/embedding.md",
    async () => {
      const page = "docs/embedding.md";
      const command = blocksOf(page, readText(page)).find(({ code }) => code.includes("esbuild"))!;
      writeFileSync(join(project, "main.mjs"), counting);
      symlinkSync(await userTool("esbuild"), join(project, "node_modules/.bin/esbuild"));
      await run(project, "sh", "-ec", command.code);
      const elsewhere = makeProject("one-file");
      await run(elsewhere, process.execPath, join(project, "dist", "main.mjs"));
      expect(readdirSync(join(elsewhere, "data")).length).toBeGreaterThan(0);
    },
    timeoutMs,
  );

  it.for([
    { typescript: "5.4", modules: "nodenext", resolution: "nodenext" },
    { typescript: "5.4", modules: "commonjs", resolution: "node10" },
    { typescript: "newest", modules: "esnext", resolution: "bundler" },
    { typescript: "newest", modules: "nodenext", resolution: "nodenext" },
  ])(
    "type-checks with TypeScript $typescript and moduleResolution $resolution",
    { timeout: timeoutMs },
    async ({ typescript, modules, resolution }) => {
      const name = `typed-${typescript}-${resolution}`;
      // TypeScript 5.4 cannot read the current declarations of Node.js.
      const types = typescript === "newest" ? "@types" : "@types-20";
      const compilerOptions = {
        ...{ target: "es2022", lib: ["es2022", "esnext.disposable"], strict: true, noEmit: true },
        ...{ module: modules, moduleResolution: resolution, skipLibCheck: false },
        ...{ types: ["node"], typeRoots: [join(root, "node_modules", types)] },
      };
      const cwd = makeProject(name, {
        "main.ts": typed,
        "tsconfig.json": JSON.stringify({ compilerOptions, files: ["main.ts"] }),
      });
      symlinkSync(join(project, "node_modules"), join(cwd, "node_modules"));
      const newest = join(root, "node_modules", "typescript", "bin", "tsc");
      const compiler = typescript === "newest" ? newest : await userTool("tsc");
      await run(cwd, process.execPath, compiler, "-p", ".");
    },
  );
});

const typed = `
import { type EngineClient, isEngineError, SharedEngine } from "d-engine";
import { runCoordinator } from "d-engine/adapters/node-cron";
import { connect } from "d-engine/client";
import { withLock } from "d-engine/coordination";
import { simulate } from "d-engine/testing";

export async function main(): Promise<void> {
  const engine = await SharedEngine.start("./data");
  const client: EngineClient = engine.client();
  const rate: string | undefined = await client.getString("rate");
  const token: number = await withLock(client, "invoices", async (lock) => lock.token);
  // @ts-expect-error a key is text or bytes
  await client.put(7, "b").catch((error: unknown) => isEngineError(error, "INVALID_REQUEST"));
  console.log(rate, token, connect, simulate, runCoordinator(client));
}
`;

/** Completes the example of `startCustom`, and then restarts the engine on the same storage. */
const withCounter = (example: string) => `
import { EmbeddedEngine, type LogIndex, MemoryStorage, nodeFileStorage, type StateMachine } from "d-engine";

class Counter implements StateMachine<number> {
  lastApplied = 0 as LogIndex;
  total = 0;
  validate(): void {}
  skip(index: LogIndex): void {
    this.lastApplied = index;
  }
  apply(index: LogIndex, command: Uint8Array): number {
    this.lastApplied = index;
    return (this.total += command[0]);
  }
}

${example}
await engine.close();
const restarted = await EmbeddedEngine.startCustom({ storage, stateMachine: new Counter() });
console.log(total, await restarted.propose(Uint8Array.of(1)));
await restarted.close();
`;
