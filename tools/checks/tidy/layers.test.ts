import { describe, expect, it } from "vitest";
import {
  deprecatedExports,
  findDeprecatedImports,
  findLayerViolations,
  findLegacyLeaks,
  findMapMismatches,
  findNetworkImports,
  findStaleLayers,
  readLayers,
} from "./layers.ts";
import { sourceFile } from "./source.ts";

const client = "src/client";

describe("the table of folders", () => {
  const table = readLayers(`
| Package | Folder | Contents |
| --- | --- | --- |
| client | start.ts | |
| | remote/, local/ | |
| | api/ | |
| | top level | |
`);
  const names = ["start", "remote/a", "local/a", "api/a", "version", "index"];
  const paths = new Set(names.map((name) => `${client}/${name}.ts`));

  it.each([
    { from: "remote/b", to: "../api/a", found: 0 },
    { from: "remote/b", to: "./a", found: 0 },
    { from: "api/b", to: "../remote/a", found: 1 },
    { from: "remote/b", to: "../local/a", found: 1 },
    { from: "remote/b", to: "../index", found: 1 },
    { from: "unlisted/b", to: "../version", found: 1 },
    { from: "start", to: "./remote/a", found: 0 },
    { from: "remote/b", to: "../start", found: 1 },
    { from: "api/b", to: "../version", found: 0 },
    { from: "b", to: "./version", found: 0 },
    { from: "b", to: "./start", found: 1 },
  ])("has $found violations when $from imports a type from $to", ({ from, to, found }) => {
    const file = sourceFile(`${client}/${from}.ts`, `import type { A } from "${to}.js";`);
    expect(findLayerViolations(file, paths, table)).toHaveLength(found);
  });

  it("may not list a folder that is gone", () => {
    expect(findStaleLayers(table, (path) => !path.endsWith("api/"))).toEqual([`${client}/api/`]);
  });
});

describe("findLegacyLeaks", () => {
  const paths = new Set([`${client}/legacy/a.ts`, `${client}/legacy.ts`]);
  it.each([
    { path: "index", text: 'export * from "./legacy.js";', found: 0 },
    { path: "legacy/b", text: 'import { a } from "./a.js";', found: 0 },
    { path: "a.test", text: 'import { a } from "./legacy.js";', found: 0 },
    { path: "internal", text: 'export { a } from "./legacy.js";', found: 1 },
    { path: "remote/b", text: 'import type { A } from "../legacy/a.js";', found: 1 },
    { path: "index", text: 'export { /** @deprecated */ a } from "./a.js";', found: 1 },
  ])("reports $found violations for $text in $path", ({ path, text, found }) => {
    expect(findLegacyLeaks(sourceFile(`${client}/${path}.ts`, text), paths)).toHaveLength(found);
  });
});

describe("findNetworkImports", () => {
  it.each([
    { folder: "api", statement: '{ a } from "node:net"', found: 1 },
    { folder: "api", statement: '{ a } from "@d-engine/rpc/http2"', found: 1 },
    { folder: "api", statement: '{ a } from "@d-engine/rpc"', found: 0 },
    { folder: "remote", statement: 'type { A } from "@grpc/grpc-js"', found: 1 },
    { folder: "legacy", statement: 'type { A } from "@grpc/grpc-js"', found: 0 },
    { folder: "legacy", statement: '{ a } from "@grpc/grpc-js"', found: 1 },
  ])(
    "reports $found violations when $folder imports $statement",
    ({ folder, statement, found }) => {
      const file = sourceFile(`${client}/${folder}/b.ts`, `import ${statement};`);
      expect(findNetworkImports(file)).toHaveLength(found);
    },
  );
});

it("finds an import of a deprecated name from the client", () => {
  const index = sourceFile("index.ts", 'export { a, /** @deprecated */ type B } from "./a.js";');
  const file = sourceFile("src/member/node/a.ts", 'import { a, type B } from "@d-engine/client";');
  expect(findDeprecatedImports(file, deprecatedExports(index))).toMatchObject([
    { message: expect.stringContaining("imports B") },
  ]);
});

it.each([
  { row: "core, proto", found: false },
  { row: "core", found: true },
  { row: "core, kv, proto", found: true },
])('compares a package\'s imports with the table row "$row"', ({ row, found }) => {
  const file = sourceFile(
    "src/wire/rpc/a.ts",
    'import "@d-engine/core";\nimport "@d-engine/proto";',
  );
  const mismatches = findMapMismatches(`| \`rpc\` | gRPC | ${row} |`, [file]);
  expect(mismatches.some(({ message }) => message.startsWith("rpc "))).toBe(found);
});
