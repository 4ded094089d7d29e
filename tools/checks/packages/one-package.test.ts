// @group interop
import {
  existsSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { ROOT as root } from "../../harness/index.ts";
import { blocksOf } from "../readme/blocks.ts";
import { readText } from "../tidy/checkout.ts";
import { findDeadLinks } from "../tidy/links.ts";
import { installArchive, run, timeoutMs } from "./installed-archive.ts";
import { nodeBinary } from "./node-binary.mjs";
import { counting, delayTests, lockTest, requiring } from "./user-programs.ts";
import { userTool } from "./user-tools.ts";

/** The README's limits for the code, and for the manual and examples. See also `footprint.test.ts`. */
const megabytesMax = { code: 8, rest: 2 };

const user = installArchive();
const installed = (path: string) => join(user.project, "node_modules", "d-engine", path);
const readInstalled = (path: string) => readFileSync(installed(path), "utf8");
function megabytesIn(path: string): number {
  const files = readdirSync(path, { recursive: true, encoding: "utf8" });
  return files.reduce((sum, file) => sum + statSync(join(path, file)).size, 0) / 2 ** 20;
}

describe("the archive built by npm pack", () => {
  it("installs as a single package that is no larger than the README says", () => {
    const modules = join(user.project, "node_modules");
    expect(readdirSync(modules).filter((name) => !name.startsWith("."))).toEqual(["d-engine"]);
    const code = megabytesIn(installed("lib"));
    expect(code).toBeLessThan(megabytesMax.code);
    expect(megabytesIn(modules) - code).toBeLessThan(megabytesMax.rest);
  });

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
});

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
      writeFileSync(join(user.project, "main.cjs"), code);
      writeFileSync(join(user.project, "double.cjs"), "module.exports = (job) => 2 * job.data;");
      expect(await run(user.project, node, "main.cjs")).toBe("42\nv26.0.0 true true\n");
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
      const cwd = user.makeProject(storage.replace(/\W+/g, "-"), {
        "main.mts": withCounter(example.replace(/(?<=const storage = ).*/, `${storage};`)),
        "tsconfig.json": JSON.stringify({ compilerOptions, files: ["main.mts"] }),
      });
      symlinkSync(join(user.project, "node_modules"), join(cwd, "node_modules"));
      await run(cwd, process.execPath, join(root, "node_modules/typescript/bin/tsc"), "-p", ".");
      expect(await run(cwd, process.execPath, "main.mjs")).toBe("1 2\n");
    },
    timeoutMs,
  );

  it(
    "can be tested with Vitest without configuration",
    async () => {
      writeFileSync(
        join(user.project, "vitest.spec.mjs"),
        `import * as engine from "d-engine";
        import { withLock } from "d-engine/coordination";
        import { queue } from "d-engine/jobs";
        import { test, vi } from "vitest";
        ${lockTest}${delayTests("vi")}`,
      );
      symlinkSync(
        join(root, "node_modules", "vitest"),
        join(user.project, "node_modules", "vitest"),
      );
      const vitest = join(root, "node_modules", "vitest", "vitest.mjs");
      await run(user.project, process.execPath, vitest, "run", "vitest.spec.mjs");
    },
    timeoutMs,
  );

  it(
    "can be bundled into one file with the command given in docs/embedding.md",
    async () => {
      const page = "docs/embedding.md";
      const command = blocksOf(page, readText(page)).find(({ code }) => code.includes("esbuild"))!;
      writeFileSync(join(user.project, "main.mjs"), counting);
      symlinkSync(await userTool("esbuild"), join(user.project, "node_modules/.bin/esbuild"));
      await run(user.project, "sh", "-ec", command.code);
      const elsewhere = user.makeProject("one-file");
      await run(elsewhere, process.execPath, join(user.project, "dist", "main.mjs"));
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
      const types = typescript === "newest" ? root : user.makeProject(`${name}-types`);
      if (types !== root) await run(types, "npm", "install", "--prefer-offline", "@types/node@20");
      const compilerOptions = {
        ...{ target: "es2022", lib: ["es2022", "esnext.disposable"], strict: true, noEmit: true },
        ...{ module: modules, moduleResolution: resolution, skipLibCheck: false },
        ...{ types: ["node"], typeRoots: [join(types, "node_modules", "@types")] },
      };
      const cwd = user.makeProject(name, {
        "main.ts": typed,
        "tsconfig.json": JSON.stringify({ compilerOptions, files: ["main.ts"] }),
      });
      symlinkSync(join(user.project, "node_modules"), join(cwd, "node_modules"));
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
