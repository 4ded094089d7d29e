import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { watchSources } from "./watch-sources.ts";

function watched(folders: string[], foldersMax?: number) {
  const root = mkdtempSync(join(tmpdir(), "sources-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const folder of folders) mkdirSync(join(root, folder), { recursive: true });
  const listener = { onEdit: vi.fn(), onProblem: vi.fn() };
  onTestFinished(watchSources(root, listener, foldersMax));
  return { root, ...listener };
}

it("reports edits in a folder that is created later", async () => {
  const { root, onEdit } = watched(["src"]);
  mkdirSync(join(root, "src/new"));
  for (const text of ["created", "edited"]) {
    onEdit.mockClear();
    writeFileSync(join(root, "src/new/job.ts"), text);
    await expect.poll(() => onEdit).toHaveBeenCalled();
  }
});

it("says once that there are too many folders, without counting packages and build output", () => {
  expect(watched(["a", "node_modules/b", ".next/c"], 2).onProblem).not.toHaveBeenCalled();
  expect(watched(["a", "b", "c"], 2).onProblem.mock.calls).toEqual([
    [expect.stringContaining("more than 2 folders")],
  ]);
});
