import { describe, expect, it } from "vitest";
import { findDeadCitations, findOldVersions } from "./manual.ts";

describe("findDeadCitations", () => {
  const targets = {
    exists: (path: string) => path === "docs/a.md",
    readText: () => "## File systems\n",
  };

  it.each([
    { text: "see docs/a.md", dead: 0 },
    { text: "see docs/a.md#file-systems, or 'File systems' in docs/a.md", dead: 0 },
    { text: "see docs/b.md", dead: 1 },
    { text: "see docs/a.md#disks, or 'Disks' in docs/a.md", dead: 2 },
  ])("finds $dead in: $text", ({ text, dead }) => {
    expect(findDeadCitations("a.ts", text, targets)).toHaveLength(dead);
  });
});

describe("findOldVersions", () => {
  const versions = { old: ["0.1.0", "0.3.0"], version: "0.4.0" };

  it.each([
    { text: "A worker of 0.3.0. It is", found: 1 },
    { text: "a host before 0.4.0, or older than\n0.4.0", found: 2 },
    { text: "install 0.4.0 on 10.0.3.0, and compare with results/0.3.0.json", found: 0 },
    { text: "d-engine for Rust 0.2.4", found: 0 },
  ])("finds $found in: $text", ({ text, found }) => {
    expect(findOldVersions("a.md", text, versions)).toHaveLength(found);
  });
});
