import { describe, expect, it } from "vitest";
import { findUndocumented } from "./doc-rules.ts";
import {
  findCycles,
  findForbiddenDependencies,
  findForbiddenImports,
  findUnusedFiles,
  type Manifest,
} from "./import-rules.ts";
import { findRepeatedSizes, findStrayConnections } from "./network.ts";
import { findImpurity } from "./purity.ts";
import { sourceFile } from "./source.ts";
import {
  findDefaultExports,
  findLeftovers,
  findLockGaps,
  findMisplacedTests,
  findRegistryHosts,
  findStarExports,
} from "./text-rules.ts";
import { findBareTimers } from "./timers.ts";

const core = "src/raft/a.ts";
const driver = "src/member/node/driver/a.ts";

const manifests: readonly Manifest[] = [
  { folder: "core", name: "@d-engine/core", dependencies: [] },
  { folder: "kv", name: "@d-engine/kv", dependencies: ["@d-engine/core", "sorted-btree"] },
  { folder: "server", name: "@d-engine/server", dependencies: ["@d-engine/core", "@d-engine/kv"] },
  { folder: "simulator", name: "@d-engine/simulator", dependencies: ["@d-engine/node"] },
];

describe("findImpurity", () => {
  it.each([
    { name: "Date", path: core, text: "const t = Date.now();" },
    { name: "Math.random", path: core, text: "const r = Math.random();" },
    { name: "a timer", path: "src/store/kv/a.ts", text: "setTimeout(f, 1);" },
    { name: "a locale", path: "src/wire/codec/a.ts", text: "a.localeCompare(b);" },
    {
      name: "a declaration that bypasses the compiler settings",
      path: core,
      text: "declare const Buffer: any;",
    },
    { name: "node:*", path: core, text: 'import { readFileSync } from "node:fs";' },
    { name: "a dynamic import of node:*", path: core, text: 'const fs = await import("node:fs");' },
    { name: "node:* in the driver", path: driver, text: 'import fs from "node:fs";' },
    { name: "gRPC in the driver", path: driver, text: 'import * as g from "@grpc/grpc-js";' },
    { name: "a clock in the driver", path: driver, text: "const t = Date.now();" },
    { name: "a timer in the driver", path: driver, text: "setTimeout(() => tick(), 10);" },
    { name: "code within a template", path: core, text: "const a = `x${Date.now()}`;" },
  ])("finds $name", ({ path, text }) => {
    expect(findImpurity(sourceFile(path, text))).toHaveLength(1);
  });

  it.each([
    { name: "words in comments", path: core, text: "// Date.now() would be wrong" },
    { name: "words in strings", path: core, text: 'throw new Error("process Date");' },
    { name: "tests", path: "src/raft/a.test.ts", text: "Date.now();" },
    { name: "test helpers", path: "src/raft/testing/a.ts", text: "Date.now();" },
    { name: "packages that may be impure", path: "src/store/storage/a.ts", text: "Date.now();" },
    {
      name: "identifiers that contain a banned word",
      path: core,
      text: "const upDate = isDated(processed);",
    },
  ])("ignores $name", ({ path, text }) => {
    expect(findImpurity(sourceFile(path, text))).toEqual([]);
  });
});

describe("findStrayConnections", () => {
  const path = "src/member/server/join/a.ts";

  it.each([
    'import { createServer, connect } from "node:net";',
    'import { request } from "node:http";',
    "const calls = new GrpcCalls(address, security, {});",
    "const page = await fetch(url);",
    "const socket = net.connect(port);",
  ])("finds %s", (text) => {
    expect(findStrayConnections(sourceFile(path, text))).toHaveLength(1);
    expect(findStrayConnections(sourceFile("src/member/server/wire/a.ts", text))).toEqual([]);
    expect(findStrayConnections(sourceFile("src/member/server/join/a.test.ts", text))).toEqual([]);
  });

  it.each([
    'import { createServer } from "node:net";',
    'import { connect } from "@d-engine/client";',
    "const next = await this.#fetch();",
  ])("allows %s", (text) => {
    expect(findStrayConnections(sourceFile(path, text))).toEqual([]);
  });
});

describe("findRepeatedSizes", () => {
  const one = sourceFile("src/client/a.ts", "const answerBytesMax = 64 * 1024;");

  it("finds a size limit defined in two files, even with equal values", () => {
    const other = sourceFile("src/member/node/b.ts", "x = { answerBytesMax: 65_536 };");
    expect(findRepeatedSizes([one, other])).toMatchObject([{ path: other.path, line: 1 }]);
  });

  it("allows a size limit that refers to the original definition", () => {
    const other = sourceFile("src/member/node/b.ts", "x = { answerBytesMax: A.answerBytesMax };");
    expect(findRepeatedSizes([one, other])).toEqual([]);
  });
});

describe("findBareTimers", () => {
  const path = "src/client/a.ts";
  it.each([
    "setTimeout(give, timeoutMs);",
    "globals.push(setTimeout);",
    "const signal = AbortSignal.timeout(timeoutMs);",
    'import { setTimeout as pause } from "node:timers/promises";\npause(timeoutMs);',
  ])("finds %s", (text) => {
    expect(findBareTimers(sourceFile(path, text))).toHaveLength(1);
  });

  it.each([
    { name: "the clock", path: "src/client/api/system-clock.ts" },
    { name: "tests", path: "src/client/a.test.ts" },
    { name: "tools", path: "tools/a.ts" },
  ])("ignores $name", ({ path }) => {
    expect(findBareTimers(sourceFile(path, "setTimeout(f, ms);"))).toEqual([]);
  });
});

describe("findForbiddenImports", () => {
  it.each([
    { name: "that ARROWS forbids", path: core, text: 'import { a } from "@d-engine/kv";' },
    {
      name: "of a type that ARROWS forbids",
      path: core,
      text: 'import type { A } from "@d-engine/kv";',
    },
    { name: "in a re-export", path: core, text: 'export { a } from "@d-engine/kv";' },
    {
      name: "that spans several lines",
      path: core,
      text: 'import {\n  a,\n  b,\n} from "@d-engine/kv";',
    },
    { name: "for side effects only", path: core, text: 'import "@d-engine/kv";' },
    {
      name: "that the manifest does not declare",
      path: "src/store/kv/a.ts",
      text: 'import p from "pino";',
    },
    { name: "of the package itself", path: core, text: 'import { a } from "@d-engine/core";' },
    {
      name: "of the server from the simulator",
      path: "src/simulator/a.ts",
      text: 'import { a } from "@d-engine/server";',
    },
  ])("finds an import $name", ({ path, text }) => {
    expect(findForbiddenImports(sourceFile(path, text), manifests)).toHaveLength(1);
  });

  it.each([
    { path: "src/store/kv/a.ts", text: 'import { a } from "@d-engine/core";' },
    { path: "src/store/kv/a.ts", text: 'import b from "sorted-btree";' },
    { path: "src/simulator/a.ts", text: 'import { a } from "@d-engine/node";' },
    { path: "src/raft/a.test.ts", text: 'import { it } from "vitest";' },
    { path: "src/raft/testing/a.ts", text: 'import { it } from "vitest";' },
    { path: core, text: '// import { a } from "@d-engine/kv";' },
  ])("allows $text in $path", ({ path, text }) => {
    expect(findForbiddenImports(sourceFile(path, text), manifests)).toEqual([]);
  });
});

describe("findForbiddenDependencies", () => {
  it.each([
    { name: "a dependency that ARROWS forbids", folder: "core", dependencies: ["@d-engine/kv"] },
    { name: "any third-party package in core", folder: "core", dependencies: ["lodash"] },
    { name: "a second third-party package in kv", folder: "kv", dependencies: ["lodash"] },
    { name: "a package missing from ARROWS", folder: "new", dependencies: [] },
  ])("finds $name", ({ folder, dependencies }) => {
    const manifest = { folder, name: folder, dependencies };
    expect(findForbiddenDependencies(manifest, manifests)).toHaveLength(1);
  });

  it("allows the dependencies listed in the dependency table (ARROWS)", () => {
    for (const manifest of manifests.slice(0, 3)) {
      expect(findForbiddenDependencies(manifest, manifests)).toEqual([]);
    }
  });
});

describe("findCycles", () => {
  it("reports a cycle once, even through re-exports", () => {
    const found = findCycles([
      sourceFile("a.ts", 'import { type B, b } from "./x/b.js";'),
      sourceFile("x/b.ts", 'export { c } from "../c.js";'),
      sourceFile("c.ts", 'import { a } from "./a.js";'),
    ]);
    expect(found.map(({ message }) => message)).toEqual([
      "is in a cycle: a.ts -> x/b.ts -> c.ts -> a.ts",
    ]);
  });

  it("ignores type-only imports", () => {
    const found = findCycles([
      sourceFile("a.ts", 'import type { B } from "./b.js";'),
      sourceFile("b.ts", 'import { a } from "./a.js";'),
    ]);
    expect(found).toEqual([]);
  });

  it("allows two import paths to the same file", () => {
    const found = findCycles([
      sourceFile("a.ts", 'import "./b.js";\nimport "./c.js";'),
      sourceFile("b.ts", 'import "./c.js";'),
      sourceFile("c.ts", ""),
    ]);
    expect(found).toEqual([]);
  });
});

describe("findUnusedFiles", () => {
  it("finds a file that is never imported, but exempts entry points and tests", () => {
    const found = findUnusedFiles(
      [
        sourceFile("p/bin.js", 'import "./dist/index.js";'),
        sourceFile(
          "p/src/index.ts",
          'export { a } from "../../a.js";\nnew URL("../../w.js", import.meta.url);',
        ),
        sourceFile("a.ts", ""),
        sourceFile("w.ts", ""),
        sourceFile("dead.ts", ""),
        sourceFile("a.test.ts", ""),
      ],
      new Set(["p/bin.js"]),
    );
    expect(found.map(({ path }) => path)).toEqual(["dead.ts"]);
  });
});

describe("findLeftovers", () => {
  it.each([
    'it.only("x", f);',
    'describe.skip("x", f);',
    'it.concurrent.only("x", f);',
    "// FIXME",
    "/* later: TODO */",
    "// @ts-ignore",
  ])("finds %s", (text) => {
    expect(findLeftovers(sourceFile("a.test.ts", text))).toHaveLength(1);
  });

  it.each(['it.skipIf(root)("x", f);', "// TODO(#12): later", 'const a = "FIXME";', "only()"])(
    "leaves %s alone",
    (text) => expect(findLeftovers(sourceFile("a.test.ts", text))).toEqual([]),
  );
});

describe("the export rules", () => {
  it.each(["export default class A {}", "export { a as default };"])("find %s", (text) => {
    expect(findDefaultExports(sourceFile("a.ts", text))).toHaveLength(1);
  });

  it("find `export *` in an index file, except in the generated package", () => {
    const text = 'export * from "./a.js";\nexport type * from "./b.js";';
    expect(findStarExports(sourceFile("src/store/kv/index.ts", text))).toHaveLength(2);
    expect(findStarExports(sourceFile("src/wire/proto/index.ts", text))).toEqual([]);
  });
});

describe("findMisplacedTests", () => {
  it.each([
    { path: "src/store/kv/a.test.ts", text: 'import { connect } from "node:net";', found: 1 },
    {
      path: "src/store/kv/a.test.ts",
      text: 'import type { Socket } from "node:net";',
      found: 0,
    },
    { path: "test/kv/a.test.ts", text: 'import { connect } from "node:net";', found: 0 },
  ])("reports $found violations in $path: $text", ({ path, text, found }) => {
    expect(findMisplacedTests(sourceFile(path, text))).toHaveLength(found);
  });
});

describe("findRegistryHosts", () => {
  it("finds a registry URL and ignores funding links", () => {
    const lock = '"funding": { "url": "https://x.org" },\n"resolved": "https://r.org/a.tgz"';
    expect(findRegistryHosts("package-lock.json", lock)).toMatchObject([{ line: 2 }]);
  });
});

describe("findLockGaps", () => {
  const lock = (packages: object) => JSON.stringify({ packages }, undefined, 1);
  const tool = { optionalDependencies: { "@tool/linux": "1.0.0", "@tool/mac": "1.0.0" } };

  it("finds an optional dependency that is missing from the lockfile", () => {
    const text = lock({ "": {}, "node_modules/tool": tool, "node_modules/@tool/linux": {} });
    expect(findLockGaps("package-lock.json", text)).toMatchObject([
      { line: 4, message: expect.stringContaining("lacks @tool/mac") },
    ]);
  });

  it("accepts a lock file that has every optional dependency, at any depth", () => {
    const nested = "node_modules/tool/node_modules/@tool/mac";
    const text = lock({ "node_modules/tool": tool, "node_modules/@tool/linux": {}, [nested]: {} });
    expect(findLockGaps("package-lock.json", text)).toEqual([]);
  });
});

describe("findUndocumented", () => {
  const indexes = new Map([["@d-engine/core", "src/raft/index.ts"]]);
  const check = (texts: Readonly<Record<string, string>>) => {
    const files = Object.entries(texts).map(([path, text]) => sourceFile(path, text));
    const byPath = new Map(files.map((file) => [file.path, file]));
    return findUndocumented(files[0]!, byPath, indexes).map(({ message }) => message);
  };

  it("finds a name whose declaration has no doc comment", () => {
    const texts = {
      "index.ts": 'export { a } from "./a.js";',
      "a.ts": "// no\nexport const a = 1;",
    };
    expect(check(texts)).toEqual(["a has no doc comment (a.ts:2)"]);
  });

  it("follows aliases and re-exports across packages", () => {
    const texts = {
      "index.ts": 'export { type B as A } from "@d-engine/core";',
      "src/raft/index.ts": 'export type { B } from "./b.js";',
      "src/raft/b.ts": "export interface B {}",
    };
    expect(check(texts)).toEqual(["B has no doc comment (src/raft/b.ts:1)"]);
  });

  it("accepts documented names and third-party names", () => {
    const texts = {
      "index.ts": 'export { a, b } from "./a.js";\nexport { status } from "@grpc/grpc-js";',
      "a.ts": "/** One. */\nexport const a = 1;\n/**\n * Two.\n */\nexport async function b() {}",
    };
    expect(check(texts)).toEqual([]);
  });

  it("finds a re-export from a missing file", () => {
    expect(check({ "index.ts": 'export { a } from "./a.js";' })).toEqual([
      "a is re-exported from a missing file: ./a.js",
    ]);
  });
});

describe("sourceFile", () => {
  it("distinguishes code, comments, strings, templates and regular expressions", () => {
    const text =
      'const a = /[/*]\'/; // Date\nconst b = `${c ? `}` : "x"} y`; /* Date */ f(1 / 2);';
    const file = sourceFile("a.ts", text);
    expect(file.code).toHaveLength(text.length);
    expect(file.code.replace(/ +/g, " ")).toBe(
      'const a = / /; \nconst b = `${c ? ` ` : " "} `; f(1 / 2);',
    );
    expect(file.comments.trim().replace(/\s+/g, " ")).toBe("// Date /* Date */");
  });
});
