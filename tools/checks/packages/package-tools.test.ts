// @group interop
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { ROOT as root } from "../../harness/index.ts";
import { readText } from "../tidy/checkout.ts";
import { installArchive, run, timeoutMs } from "./installed-archive.ts";
import { userEnvironment } from "./user-environment.ts";
import { delayTests, lockTest, requiring, roundsOfEach } from "./user-programs.ts";
import { userTool } from "./user-tools.ts";

const user = installArchive();
const devTool = (command: string) => join(root, "node_modules", ".bin", command);
const installed = (path: string) => join(user.project, "node_modules", "d-engine", path);

describe("the archive built by npm pack", () => {
  it(
    "passes publint and overrides no dependencies",
    async () => {
      await run(user.project, devTool("publint"), "run", "--strict", user.archive);
      expect(JSON.parse(readFileSync(installed("package.json"), "utf8"))).not.toHaveProperty(
        "overrides",
      );
    },
    timeoutMs,
  );

  it(
    "passes Are the Types Wrong",
    async () => {
      const adapters = readdirSync(installed("lib/adapters"))
        .filter((name) => name.endsWith(".cjs"))
        .map((name) => `adapters/${basename(name, ".cjs")}`);
      await run(user.project, devTool("attw"), user.archive, "--include-entrypoints", ...adapters);
    },
    timeoutMs,
  );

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
      const cwd = user.makeProject(`${manager} ${add}`.replace(/\W+/g, "-"), { "yarn.lock": "" });
      await run(
        cwd,
        command,
        ...add.replace("FILE", user.archive).replace("CLONE", root).split(" "),
      );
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
    env: { ...userEnvironment(), NO_UPDATE_NOTIFIER: "1" },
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

describe("a project that installed the archive", () => {
  it(
    "runs two copies of the README's first example under nodemon",
    async () => {
      const [, example = ""] = /Save this as `app.mjs`:\n+```js [^\n]*\n(.*?)^```/ms.exec(
        readText("README.md"),
      )!;
      // Inside a dot folder, nodemon also watches hidden files.
      const cwd = user.makeProject(".nodemon", { "app.mjs": example });
      symlinkSync(join(user.project, "node_modules"), join(cwd, "node_modules"));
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

  it(
    "can be tested with Jest without configuration",
    async () => {
      const tests = `const { queue } = require("d-engine/jobs");\n${lockTest}${delayTests("jest")}`;
      writeFileSync(join(user.project, "jest.test.js"), requiring(tests));
      await run(user.project, await userTool("jest"), "jest.test.js");
    },
    timeoutMs,
  );
});
