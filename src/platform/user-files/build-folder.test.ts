import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, it, onTestFinished, vi } from "vitest";
import { replacedFolderOf } from "./build-folder.ts";

const project = realpathSync(mkdtempSync(join(tmpdir(), "project-")));
writeFileSync(join(project, "package.json"), "{}");
for (const name of ["dist", "kept"]) mkdirSync(join(project, name));
afterAll(() => rmSync(project, { recursive: true }));

it.each([
  [".next/standalone/data", ".next"],
  ["apps/shop/.output/server/data", "apps/shop/.output"],
  ["build/data", "build"],
  ["node_modules/.cache/data", "node_modules"],
  ["data/build", undefined],
  ["distant", undefined],
])("%s is inside %s", (path, folder) => {
  expect(replacedFolderOf(join(project, path))).toBe(folder && join(project, folder));
});

it("follows links into a build folder and out of it", () => {
  symlinkSync(join(project, "kept"), join(project, "dist", "linked"), "junction");
  symlinkSync(join(project, "dist"), join(project, "current"), "junction");
  expect(replacedFolderOf(join(project, "current/data"))).toBe(join(project, "dist"));
  expect(replacedFolderOf(join(project, "dist/linked/data"))).toBeUndefined();
});

it("finds standalone output that has been copied", () => {
  vi.stubEnv("__NEXT_PRIVATE_STANDALONE_CONFIG", "{}");
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(["new-data", project].map(replacedFolderOf)).toEqual([process.cwd(), undefined]);
});
