import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { expect, it, onTestFinished } from "vitest";
import { DirectoryTarget } from "./directory-target.js";

it("creates no backup directory with a tab in its path", async () => {
  const folder = mkdtempSync(join(tmpdir(), "target-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const target = new DirectoryTarget(join(folder, "a\tb"), new AbortController().signal);
  await expect(target.write("name", Readable.from([]))).rejects.toThrow("its path contains a tab");
  expect(readdirSync(folder)).toEqual([]);
});
