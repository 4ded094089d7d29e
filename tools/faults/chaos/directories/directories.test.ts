// @group long
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { runLostDirectories } from "./lost-directories.ts";

it("keeps every acknowledged write when directories are wiped, rolled back or cloned, or when an address is reused", async () => {
  const folder = mkdtempSync(join(tmpdir(), "d-engine-directories-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, "other"));
  const report = await runLostDirectories({
    folder,
    seed: 1,
    strikes: 4,
    progress: () => undefined,
  });
  expect(report.violations).toEqual([]);
  expect(report.strikes).toEqual({ wipe: 1, setBack: 1, clone: 1, swapPorts: 1 });
  expect(report.acknowledged).toBeGreaterThan(100);
}, 240_000);
