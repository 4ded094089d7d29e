import { describe, expect, it } from "vitest";
import { findCycles, findUnusedFiles } from "./import-rules.ts";
import { findRepeatedSizes, findStrayConnections } from "./network.ts";
import { findImpurity } from "./purity.ts";
import { sourceFile } from "./source.ts";
import {
  findDefaultExports,
  findLeftovers,
  findLockGaps,
  findRegistryHosts,
  findStarExports,
} from "./text-rules.ts";
import { findBareTimers } from "./timers.ts";

const core = "src/raft/a.ts";
const driver = "src/member/node/driver/a.ts";

describe("findImpurity", () => {
  it.each([
    { name: "Date", path: core, text: "const t = Date.now();" },
    { name: "Math.random", path: core, text: "const r = Math.random();" },
    { name: "a timer", path: "src/store/kv/a.ts", text: "setTimeout(f, 1);" },
    { name: "a locale", path: "src/wire/codec/a.ts", text: "a.localeCompare(b);" },
    { name: "Temporal's clock", path: core, text: "const t = Temporal.Now.instant();" },
    { name: "random bytes", path: core, text: 'import { hash, randomBytes } from "node:crypto";' },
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
    { name: "a checksum", path: core, text: 'import { crc32 } from "node:zlib";' },
    { name: "text and bytes", path: core, text: "new TextDecoder().decode(Buffer.from(a));" },
    { name: "words in comments", path: core, text: "// Date.now() would be wrong" },
    { name: "words in strings", path: core, text: 'throw new Error("process Date");' },
    { name: "tests", path: "src/raft/a.test.ts", text: "Date.now();" },
    { name: "test helpers", path: "src/raft/testing/a.ts", text: "Date.now();" },
    { name: "folders that may be impure", path: "src/store/storage/a.ts", text: "Date.now();" },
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
    "const page = await fetch(url);",
    "const socket = net.connect(port);",
  ])("finds %s", (text) => {
    expect(findStrayConnections(sourceFile(path, text))).toHaveLength(1);
    expect(findStrayConnections(sourceFile("src/member/server/wire/a.ts", text))).toEqual([]);
    expect(findStrayConnections(sourceFile("src/member/server/join/a.test.ts", text))).toEqual([]);
  });

  it.each([
    'import { createServer } from "node:net";',
    'import { connect } from "../client/remote/connect.ts";',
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

describe("findCycles", () => {
  it("reports a cycle once, even through re-exports", () => {
    const found = findCycles([
      sourceFile("a.ts", 'import { type B, b } from "./x/b.ts";'),
      sourceFile("x/b.ts", 'export { c } from "../c.ts";'),
      sourceFile("c.ts", 'import { a } from "./a.ts";'),
    ]);
    expect(found.map(({ message }) => message)).toEqual([
      "is in a cycle: a.ts -> x/b.ts -> c.ts -> a.ts",
    ]);
  });

  it("ignores type-only imports", () => {
    const found = findCycles([
      sourceFile("a.ts", 'import type { B } from "./b.ts";'),
      sourceFile("b.ts", 'import { a } from "./a.ts";'),
    ]);
    expect(found).toEqual([]);
  });

  it("allows two import paths to the same file", () => {
    const found = findCycles([
      sourceFile("a.ts", 'import "./b.ts";\nimport "./c.ts";'),
      sourceFile("b.ts", 'import "./c.ts";'),
      sourceFile("c.ts", ""),
    ]);
    expect(found).toEqual([]);
  });
});

describe("findUnusedFiles", () => {
  it("finds a file that is never imported, but exempts entry points and tests", () => {
    const found = findUnusedFiles(
      [
        sourceFile("p/bin.js", 'import "./src/index.ts";'),
        sourceFile(
          "p/src/index.ts",
          'export { a } from "../../a.ts";\nnew URL("../../w.ts", import.meta.url);',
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
    const text = 'export * from "./a.ts";\nexport type * from "./b.ts";';
    expect(findStarExports(sourceFile("src/store/kv/index.ts", text))).toHaveLength(2);
    expect(findStarExports(sourceFile("src/wire/proto/index.ts", text))).toEqual([]);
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
