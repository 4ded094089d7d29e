// @group processes
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from "vitest";

// A miniature checkout: the real script, with a fake npm and compiler that log their calls.
const fakeNpm = `
const fs = require("node:fs");
fs.appendFileSync("calls.txt", "npm " + process.argv.slice(2).join(" ") + "\\n");
if (process.env.FAKE_NPM_EXIT) { console.error("registry is down"); process.exit(+process.env.FAKE_NPM_EXIT); }
fs.mkdirSync("node_modules", { recursive: true });
fs.writeFileSync("node_modules/.package-lock.json", "{}");
`;
const fakeCompiler = `
require("node:fs").appendFileSync("calls.txt", "tsc " + process.argv.slice(2).join(" ") + "\\n");
console.log("a.ts(1,1): error TS1: wrong");
process.exit(+(process.env.FAKE_TSC_EXIT ?? 0));
`;

const fakeBundler = (name: string, output: string) => `import fs from "node:fs";
export async function ${name}() {
  fs.appendFileSync("calls.txt", "${name}\\n");
  fs.mkdirSync(".tmp/declarations", { recursive: true });
  fs.writeFileSync("lib/${output}", "");
}`;

let checkout: string;

beforeEach(() => {
  checkout = mkdtempSync(join(tmpdir(), "ensure-built-"));
  for (const folder of ["tools/build/one-package", "src", "lib", "node_modules/typescript/bin"]) {
    mkdirSync(join(checkout, folder), { recursive: true });
  }
  for (const name of ["ensure-built.mjs", "one-package/entries.mjs"]) {
    copyFileSync(join(import.meta.dirname, name), join(checkout, "tools/build", name));
  }
  const bundlers = join(checkout, "tools/build/one-package");
  writeFileSync(
    join(bundlers, "bundle-code.mjs"),
    fakeBundler("bundleCode", "licences-of-others.txt"),
  );
  writeFileSync(join(bundlers, "bundle-types.mjs"), fakeBundler("bundleTypes", "index.d.cts"));
  writeFileSync(join(checkout, "npm-cli.js"), fakeNpm);
  writeFileSync(join(checkout, "node_modules/typescript/bin/tsc"), fakeCompiler);
  writeFileSync(join(checkout, "package-lock.json"), "{}");
});

afterEach(() => rmSync(checkout, { recursive: true, force: true }));

function run(args: readonly string[] = [], env: Readonly<Record<string, string>> = {}) {
  const npm = join(checkout, "npm-cli.js");
  // The script accepts npm_execpath only if it ends in ".js".
  copyFileSync(npm, join(checkout, "npm-cli.js"));
  const result = spawnSync(process.execPath, ["tools/build/ensure-built.mjs", ...args], {
    cwd: checkout,
    encoding: "utf8",
    // Windows ignores the case of names, and vitest passes them on in upper case there.
    env: { ...process.env, npm_execpath: npm, NPM_EXECPATH: npm, ...env },
  });
  const log = join(checkout, "calls.txt");
  const calls = existsSync(log) ? readFileSync(log, "utf8").trim().split("\n") : [];
  return { ...result, calls };
}

function markInstalled(ageSeconds: number): void {
  const path = join(checkout, "node_modules/.package-lock.json");
  writeFileSync(path, "{}");
  const at = Date.now() / 1000 - ageSeconds;
  utimesSync(path, at, at);
}

const install = "npm ci --no-fund --no-audit --loglevel=error";
const build = ["bundleCode", "tsc -p tools/build/one-package", "bundleTypes"];

describe("ensure-built", () => {
  it("installs the packages, says so, and compiles when nothing is installed yet", () => {
    const { status, calls, stderr } = run();
    expect(status).toBe(0);
    expect(calls).toEqual([install, ...build]);
    expect(stderr).toMatch(/^installing packages .*\ninstalled in .* s\n$/);
  });

  it("compiles silently when the installation is newer than the lock file", () => {
    markInstalled(-60);
    const { status, calls, stdout, stderr } = run();
    expect({ status, calls, stdout, stderr }).toEqual({
      status: 0,
      calls: build,
      stdout: "",
      stderr: "",
    });
  });

  it("installs again when the lock file is newer than the installation", () => {
    markInstalled(60);
    expect(run().calls).toEqual([install, ...build]);
  });

  it("waits for an orphaned install process to finish", async () => {
    // Simulates an orphaned npm that finishes installing once it has read the script's message.
    const orphan = `process.stdin.once("data", (message) => {
      fs.writeFileSync("said.txt", message);
      fs.writeFileSync("node_modules/.package-lock.json", "{}");
      process.exit();
    })`;
    const other = spawn(process.execPath, ["-e", orphan], { cwd: checkout });
    onTestFinished(() => void other.kill());
    mkdirSync(join(checkout, ".tmp"));
    writeFileSync(join(checkout, ".tmp/installing"), String(other.pid));
    const npm = join(checkout, "npm-cli.js");
    const script = spawn(process.execPath, ["tools/build/ensure-built.mjs"], {
      cwd: checkout,
      env: { ...process.env, npm_execpath: npm, NPM_EXECPATH: npm },
      stdio: ["ignore", "ignore", other.stdin],
    });
    await once(script, "exit");
    const read = (name: string) => readFileSync(join(checkout, name), "utf8");
    expect(read("said.txt")).toBe("waiting for another installation in this folder to finish …\n");
    expect(read("calls.txt")).toBe(`${build.join("\n")}\n`);
  });

  it("stops after the stage that it is given, and repeats none", () => {
    expect(run(["--install"]).calls).toEqual([install]);
    expect(run(["--code"]).calls).toEqual([install, "bundleCode"]);
    expect(run().calls).toEqual([install, ...build]);
    expect(run().calls).toEqual([install, ...build]);
  });

  it.each([
    { file: "src/a.ts", builds: [...build, ...build] },
    { file: "src/a.test.ts", builds: build },
  ])("decides whether to build again after a change of $file", ({ file, builds }) => {
    run();
    writeFileSync(join(checkout, file), "");
    utimesSync(join(checkout, file), new Date(), new Date(Date.now() + 60_000));
    expect(run().calls).toEqual([install, ...builds]);
  });

  it("forwards the output and exit code of a failed install and does not compile", () => {
    const { status, calls, stderr } = run([], { FAKE_NPM_EXIT: "7" });
    expect(status).toBe(7);
    expect(calls).toEqual([install]);
    expect(stderr).toContain("registry is down\nnpm ci failed with exit code 7\n");
  });

  it("forwards the output and exit code of a failed compilation", () => {
    markInstalled(-60);
    const { status, stderr } = run([], { FAKE_TSC_EXIT: "2" });
    expect(status).toBe(2);
    expect(stderr).toContain("a.ts(1,1): error TS1: wrong\ntsc failed with exit code 2\n");
  });
});
