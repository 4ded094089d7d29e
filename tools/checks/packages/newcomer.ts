import { type ChildProcessByStdio, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { expect, onTestFinished, type TestContext } from "vitest";
import { blocksOf } from "../readme/blocks.ts";
import { openingPrograms } from "../readme/pages.ts";
import { readText } from "../tidy/checkout.ts";
import { runTool } from "./run-tool.ts";
import { userEnvironment } from "./user-environment.ts";
import { userTool } from "./user-tools.ts";

/* Simulates a new user who pastes the README's code blocks into a terminal, in order. */

const root = join(import.meta.dirname, "..", "..", "..");

/**
 * Skip rc files, and run interactively, because interactive zsh does not treat `#` as a comment.
 */
const shells = { bash: ["--norc", "--noprofile", "-i"], zsh: ["-f", "-i"] } as const;
type ShellName = keyof typeof shells;

const readme = readText("README.md");
const blocks = blocksOf("README.md", readme);
const installation = blocks.find(({ language }) => language === "sh")!;
const [, fileName = "", program = ""] =
  /Save this as `([\w.-]+)`:\n+```js [^\n]*\n(.*?)^```/ms.exec(readme)!;

export interface Newcomer {
  readonly shell: ShellName;
  readonly manager: "npm" | "pnpm";
  readonly source: "file" | "git URL";
}

/** Copies the parts of a built clone that npm needs. */
function makeClone(folder: string): string {
  const clone = join(folder, "clone");
  mkdirSync(clone);
  for (const name of ["package.json", "README.md", "LICENSE", "lib"]) {
    cpSync(join(root, name), join(clone, name), { recursive: true });
  }
  return clone;
}

/** Commits the working tree to a new repository, so that uncommitted changes are tested too. */
async function makeRepository(folder: string): Promise<string> {
  const repository = join(folder, "repository.git");
  const settings = ["-c", "user.name=a", "-c", "user.email=a@b", "-c", "commit.gpgSign=false"];
  const git = (...args: string[]) =>
    runTool("git", [...settings, "--git-dir", repository, "--work-tree", root, ...args], {
      cwd: root,
    });
  await runTool("git", ["init", "--bare", repository]);
  await git("add", "--all");
  await git("commit", "--quiet", "--no-verify", "--message", "the working tree");
  return `git+file://${repository}`;
}

/** Pastes code into a new shell, and resolves with the shell's final working directory. */
async function paste(shell: ShellName, cwd: string, code: string, env: NodeJS.ProcessEnv) {
  const script = `set -e\n${code}\npwd > "$LAST_FOLDER"\nexit\n`;
  const lastFolder = join(cwd, "..", "last-folder");
  const child = spawn(shell, shells[shell], {
    cwd,
    env: { ...env, LAST_FOLDER: lastFolder },
    stdio: ["pipe", "pipe", "pipe"],
    detached: true, // an interactive shell must lead its process group
  });
  let output = "";
  child.stdout.on("data", (chunk) => (output += chunk));
  child.stderr.on("data", (chunk) => (output += chunk));
  child.stdin.end(script);
  const [exitCode] = await once(child, "close");
  expect(exitCode, output).toBe(0);
  return readFileSync(lastFolder, "utf8").trim();
}

type Running = ChildProcessByStdio<null, Readable, null>;

/** Starts a long-running program that is killed when the test ends. */
function start(cwd: string, file: string): Running {
  const child = spawn(process.execPath, [file], { cwd, stdio: ["ignore", "pipe", "inherit"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  return child;
}

/** Resolves with the next line that any of the programs prints. */
async function nextLine(...running: readonly Running[]): Promise<string> {
  const lines = running.map((child) => createInterface({ input: child.stdout }));
  const [line] = await Promise.race(lines.map((each) => once(each, "line")));
  for (const each of lines) each.close();
  return String(line);
}

/** Adapts the README's install block to another package manager or source. */
function installationWith(manager: Newcomer["manager"], gitUrl: string | undefined): string {
  const { code } = installation;
  const from =
    gitUrl === undefined ? code : code.replace(/^npm pack.*\n/m, "").replace(/\S+\.tgz/, gitUrl);
  if (manager === "npm") return from;
  return from.replace("npm init --yes", "pnpm init").replace("npm install", "pnpm add");
}

/** Installs d-engine, kills the working process, and expects the other to take over. */
export async function followReadme(
  { shell, manager, source }: Newcomer,
  { skip }: TestContext,
): Promise<void> {
  if (spawnSync(shell, ["--version"]).error !== undefined) {
    process.stderr.write(`newcomer test skipped: ${shell} is not installed\n`);
    skip();
  }
  const folder = mkdtempSync(join(tmpdir(), "newcomer-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const terminal = userEnvironment();
  terminal.PATH = [dirname(await userTool("pnpm")), terminal.PATH].join(delimiter);
  // The partial clone is already built, and lacks the build scripts.
  if (source === "file") terminal.npm_config_ignore_scripts = "true";
  const code = installationWith(
    manager,
    source === "file" ? undefined : await makeRepository(folder),
  );
  const project = await paste(shell, makeClone(folder), code, terminal);
  expect(project).toBe(join(folder, "my-app"));

  writeFileSync(join(project, fileName), program);
  const both = [start(project, fileName), start(project, fileName)];
  const first = await nextLine(...both);
  const [working, waiting] = first.includes(` ${both[0]!.pid} `) ? both : both.reverse();
  expect(first).toContain(` ${working!.pid} `);
  working!.kill("SIGKILL");
  expect(await nextLine(waiting!)).toContain(` ${waiting!.pid} `);

  for (const { code: example, prints, page, line } of openingPrograms()) {
    writeFileSync(join(project, `line-${line}.mjs`), example);
    const printed = await runTool(process.execPath, [`line-${line}.mjs`], { cwd: project });
    expect(printed, `${page}:${line}`).toBe(prints);
  }
}
