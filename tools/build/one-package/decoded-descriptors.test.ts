import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { DescFile } from "@bufbuild/protobuf";
import { expect, it } from "vitest";
import { jsonOf } from "./decoded-descriptors.mjs";
import { decodedFile } from "./decoded-file.mjs";

const generated = join(import.meta.dirname, "../../../src/wire/proto/gen");

/** Describes everything but the raw descriptors. Each object appears once, and then as a number. */
function described(file: DescFile | undefined): string {
  const seen = new Map<object, number>();
  return JSON.stringify({ ...file, dependencies: undefined }, (key, value) => {
    if (key === "proto") return undefined;
    if (key === "getDefaultValue") return String(value?.());
    if (typeof value !== "object" || value === null) return value;
    if (seen.has(value)) return seen.get(value);
    seen.set(value, seen.size);
    return value;
  });
}

it("gives every generated file the same schemas as protobuf-es", async () => {
  const paths = readdirSync(generated, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith("_pb.ts"))
    .map((path) => join(generated, path));
  expect(paths.length).toBeGreaterThan(10);
  for (const path of paths) {
    const exported = Object.values<DescFile>(await import(path));
    const file = exported.find(({ kind }) => kind === "file")!;
    const [, base64] = /fileDesc\("(.*?)"/.exec(readFileSync(path, "utf8"))!;
    expect(described(decodedFile(jsonOf(base64!), file.dependencies)), path).toBe(described(file));
  }
});
