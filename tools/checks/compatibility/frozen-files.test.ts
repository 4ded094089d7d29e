import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { changedFiles, readFrozen } from "./frozen-files.ts";

it("stores an unchanged file once, and returns the files of each release as they were", () => {
  const parent = mkdtempSync(join(tmpdir(), "frozen-"));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const releases = [
    { version: "0.1.0", texts: { "a/same": "1", changed: "1", gone: "1" } },
    { version: "0.2.0", texts: { "a/same": "1", changed: "2" } },
    { version: "0.3.0", texts: { "a/same": "1", changed: "1", gone: "1" } },
  ].map(({ version, texts }) => ({
    version,
    files: new Map(Object.entries(texts).map(([path, text]) => [path, Buffer.from(text)])),
  }));
  for (const { version, files } of releases) {
    const stored = changedFiles(parent, version, files);
    expect(stored.has("a/same")).toBe(version === "0.1.0");
    for (const [path, bytes] of stored) {
      mkdirSync(dirname(join(parent, version, path)), { recursive: true });
      writeFileSync(join(parent, version, path), bytes);
    }
  }
  for (const { version, files } of releases) expect(readFrozen(parent, version)).toEqual(files);
});
