import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it, onTestFinished } from "vitest";
import { binaryOf } from "../packages/node-binary.mjs";
import { sample } from "../sample.js";
import { copyPackageTo, expectReadmeToWork } from "./readme-programs.js";
import { isLinux } from "./skips.js";

const root = join(import.meta.dirname, "..", "..", "..");

it.for(
  sample([
    { name: "Bun", spec: "@oven/bun-linux-x64@1.5.0", file: "bin/bun", args: [] },
    {
      name: "Deno",
      spec: "@deno/linux-x64-glibc@2.9.6",
      file: "deno",
      args: ["run", "--allow-all"],
    },
  ]),
)(
  "the README's programs work on $name",
  { timeout: 300_000 },
  async (runtime, { expect, skip }) => {
    skip(!isLinux || process.arch !== "x64", "downloads the runtime for Linux on x64");
    const binary = await binaryOf(root, runtime.spec, runtime.file);
    chmodSync(binary, 0o755);
    const project = mkdtempSync(join(tmpdir(), "runtime-"));
    onTestFinished(() => rmSync(project, { recursive: true }));
    copyPackageTo(project);
    const env = { ...process.env, NO_COLOR: "1", DENO_NO_UPDATE_CHECK: "1", DO_NOT_TRACK: "1" };
    await expectReadmeToWork(expect, project, (file) => {
      const child = spawn(binary, [...runtime.args, file], { cwd: project, env });
      const program = { child, output: "", ended: once(child, "close").then(([code]) => code) };
      for (const stream of [child.stdout, child.stderr]) {
        stream.on("data", (text) => (program.output += text));
      }
      return program;
    });
  },
);
