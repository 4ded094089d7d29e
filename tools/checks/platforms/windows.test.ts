import { spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { freePort } from "../../harness/index.ts";
import { readText } from "../tidy/checkout.ts";
import { expectReadmeToWork, installation } from "./readme-programs.ts";
import {
  onDriveC,
  startWine,
  stopWine,
  WindowsProcess,
  whyNoWine,
  windowsClone,
  wineEnv,
} from "./wine.mjs";

const timeout = 600_000;
const obstacle = whyNoWine();

/** The tests that also run under Wine: locks, files, processes and takeovers. */
const underWine = [
  "packages/platform",
  "src/store/storage/node/node-file-system.test.ts",
  "test/host/shared-kills.test.ts",
  "test/host/cli/held-windows.test.ts",
];

async function expectSuccess(cwd: string, ...command: string[]): Promise<string> {
  const running = new WindowsProcess(cwd, command);
  expect(await running.ended, running.output).toBe(0);
  return running.output;
}

describe.skipIf(obstacle)(`Windows (${obstacle ?? "under Wine"})`, { timeout }, () => {
  let [clone, project] = ["", ""];

  beforeAll(async () => {
    await startWine();
    project = onDriveC("My Projects/my-app");
    clone = await windowsClone();
    // A batch file needs `call` to continue after npm, which is a batch file too.
    const lines = installation.trim().split("\n");
    const script = lines.map((line) => `${line.replace(/^npm/, "call npm")}\r\n`).join("");
    writeFileSync(join(clone, "readme.cmd"), script);
    await expectSuccess(clone, "cmd", "/c", "readme.cmd");
  }, timeout);
  afterAll(stopWine);

  it("builds the same licence notices as Linux", () => {
    const notices = "lib/licences-of-others.txt";
    const installed = join(project, "node_modules/d-engine", notices);
    expect(readFileSync(installed, "utf8")).toBe(readText(notices));
  });

  it.concurrent("passes the tests of locks, files and takeovers", async () => {
    const vitest = ["node_modules/vitest/vitest.mjs", "run", ...underWine];
    expect(await expectSuccess(clone, "node", ...vitest)).toMatch(/Tests +\d+ passed/);
  });

  it.concurrent("runs the README's programs, including a takeover", ({ expect }) =>
    expectReadmeToWork(expect, project, (file) => new WindowsProcess(project, ["node", file])));

  it.concurrent("closes a node cleanly on Ctrl-C", async ({ expect, onTestFinished }) => {
    const start = `start --data-dir server --listen 127.0.0.1:${await freePort()}`;
    const command = `exec wine node node_modules/d-engine/lib/cli.cjs ${start}`;
    // Wine turns the key into a console event only on a terminal, which `script` provides.
    const args = ["--quiet", "--return", "--flush", "--command", command, "/dev/null"];
    const terminal = spawn("script", args, { cwd: project, env: wineEnv });
    onTestFinished(() => void terminal.kill("SIGKILL"));
    let screen = "";
    terminal.stdout.on("data", (text) => (screen += text));
    await expect.poll(() => screen, { timeout: 120_000 }).toContain("npx d-engine status");
    terminal.stdin.write("\x03");
    await expect.poll(() => terminal.exitCode, { timeout: 60_000 }).toBe(0);
    await expect.poll(() => screen).toContain("closed cleanly");
  });
});
