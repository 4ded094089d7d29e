import { spawn } from "node:child_process";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { freePort } from "@d-engine/harness";
import { expect, it, onTestFinished } from "vitest";
import { ended } from "../../../packages/d-engine/test/shared-processes.js";
import { skipUntilRelease } from "../release-only.js";
import { packRoot } from "./pack-packages.js";
import { runTool } from "./run-tool.js";
import { userEnvironment } from "./user-environment.js";

const root = join(import.meta.dirname, "..", "..", "..");
const env = { ...userEnvironment(), NEXT_TELEMETRY_DISABLED: "1", CLEANUP: "* * * * * *" };
const next = "node_modules/next/dist/bin/next";

/** Installs and builds a copy of the example, as a user would. */
async function buildExample(): Promise<string> {
  const cwd = mkdtempSync(join(tmpdir(), "next-"));
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
  cpSync(join(root, "examples", "next"), cwd, { recursive: true });
  const archive = await packRoot(root, cwd);
  await runTool("npm", ["install", "--no-audit", "--prefer-offline", archive], { cwd, env });
  await runTool(process.execPath, [next, "build"], { cwd, env });
  return cwd;
}

async function serve(cwd: string) {
  const port = await freePort();
  const args = [next, "start", "--hostname", "127.0.0.1", "--port", String(port)];
  const child = spawn(process.execPath, args, { cwd, env, stdio: ["ignore", "pipe", "inherit"] });
  onTestFinished(async () => void (await ended(child, "SIGKILL")));
  const lines: string[] = [];
  createInterface(child.stdout).on("line", (line) => lines.push(line));
  await expect.poll(() => lines.join("\n"), { timeout: 60_000 }).toContain("Ready");
  return {
    child,
    runs: () => lines.filter((line) => line.startsWith("cleaning up")),
    visit: async () => (await fetch(`http://127.0.0.1:${port}/visits`, { method: "POST" })).json(),
  };
}

it("examples/next shares its data and its job between two Next.js servers", async ({ skip }) => {
  skipUntilRelease(skip);
  const project = await buildExample();
  const host = await serve(project);
  expect(await host.visit()).toEqual({ visits: 1 });
  const guest = await serve(project);
  expect(await guest.visit()).toEqual({ visits: 2 });
  const runs = () => [...host.runs(), ...guest.runs()];
  const alone = runs().length;
  await expect.poll(() => runs().length).toBeGreaterThan(alone + 1);

  await ended(host.child, "SIGKILL");
  const together = runs().length;
  expect(await guest.visit()).toEqual({ visits: 3 });
  await expect.poll(() => runs().length, { timeout: 60_000 }).toBeGreaterThan(together);
  expect(new Set(runs()).size).toBe(runs().length);
}, 600_000);
