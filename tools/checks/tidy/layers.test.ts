import { describe, expect, it } from "vitest";
import {
  findArrowViolations,
  findForbiddenLibraries,
  findLayerViolations,
  findNetworkImports,
  findStaleLayers,
  readArrows,
  readLayers,
} from "./layers.ts";
import { sourceFile } from "./source.ts";

const client = "src/client";

describe("the table of parts", () => {
  const table = readLayers(`
| Folder | Part | Contents |
| --- | --- | --- |
| client | start.ts | |
| | remote/, local/ | |
| | api/ | |
| | top level | |
`);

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
    const file = sourceFile(`${client}/${from}.ts`, `import type { A } from "${to}.ts";`);
    expect(findLayerViolations(file, table)).toHaveLength(found);
  });

  it("may not list a folder that is gone", () => {
    expect(findStaleLayers(table, (path) => !path.endsWith("api/"))).toEqual([`${client}/api/`]);
  });
});

describe("the table of folders", () => {
  const arrowsWith = (raftImports: string, kvImports: string) =>
    readArrows(`
| Folder | Contents | Imports |
| --- | --- | --- |
| base | | – |
| raft | | ${raftImports} |
| store/kv | | ${kvImports} |
`);
  const kv = sourceFile("src/store/kv/a.ts", 'import { a } from "../../raft/a.ts";');
  const messagesOf = (path: string, text: string, arrows = arrowsWith("–", "raft")) =>
    findArrowViolations([kv, sourceFile(path, text)], arrows).map(({ message }) => message);

  it.each([
    'import { a } from "../store/kv/a.ts";',
    'import type { A } from "../store/kv/a.ts";',
    'export { a } from "../store/kv/a.ts";',
    'import {\n  a,\n  b,\n} from "../store/kv/a.ts";',
    'import "../store/kv/a.ts";',
    'await import("../store/kv/a.ts");',
    'import { a } from "../index.ts";',
    'import { a } from "../../tools/a.ts";',
  ])("forbids %s in a folder that does not list it", (text) => {
    expect(messagesOf("src/raft/a.ts", text)).toEqual([expect.stringContaining("does not allow")]);
    expect(messagesOf("src/raft/a.test.ts", text)).toEqual([]);
  });

  it("lets every folder import base", () => {
    expect(messagesOf("src/raft/a.ts", 'import "../base/a.ts";')).toEqual([]);
  });

  it("must list every folder", () => {
    expect(messagesOf("src/new/a.ts", "")).toEqual([expect.stringContaining("does not list")]);
  });

  it("may list neither an import that is gone nor one from a later row", () => {
    const arrows = arrowsWith("kv", "raft");
    expect(messagesOf("src/raft/a.ts", "", arrows)).toContain("raft does not import store/kv");
    expect(messagesOf("src/raft/a.ts", 'import "../store/kv/a.ts";', arrows)).toEqual([
      "raft is above store/kv",
    ]);
  });
});

it.each([
  { path: "src/client/api/b.ts", from: "node:net", found: 1 },
  { path: "src/client/api/b.ts", from: "../../wire/rpc/http2/a.ts", found: 1 },
  { path: "src/client/api/b.ts", from: "../../wire/rpc/a.ts", found: 0 },
  { path: "src/client/remote/b.ts", from: "node:net", found: 0 },
])("finds $found network imports when $path imports $from", ({ path, from, found }) => {
  expect(findNetworkImports(sourceFile(path, `import "${from}";`))).toHaveLength(found);
});

it.each([
  { path: "src/raft/a.ts", from: "lodash", found: 1 },
  { path: "src/store/kv/a.ts", from: "lodash", found: 1 },
  { path: "src/store/kv/a.ts", from: "sorted-btree", found: 0 },
  { path: "src/raft/testing/a.ts", from: "vitest", found: 0 },
  { path: "src/cli/a.ts", from: "pino", found: 0 },
  { path: "src/cli/a.ts", from: "d-engine/client", found: 1 },
])("finds $found forbidden libraries when $path imports $from", ({ path, from, found }) => {
  expect(findForbiddenLibraries(sourceFile(path, `import "${from}";`))).toHaveLength(found);
});
