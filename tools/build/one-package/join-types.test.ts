import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { joinTypes } from "./join-types.mjs";

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "join-types-"));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

/**
 * Writes `files` and bundles the named entries. Folders named `our-*` act as workspace packages.
 */
function joined(files: Readonly<Record<string, string>>, ...entries: readonly string[]) {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
  const paths = entries.map((name) => [name, join(folder, `${name}.d.ts`)]);
  return joinTypes(Object.fromEntries(paths), (specifier) =>
    specifier.startsWith("our-") ? join(folder, specifier, "index.d.ts") : undefined,
  );
}

it("includes only an entry point's exports and their dependencies, with their comments", () => {
  const texts = joined(
    {
      "one.d.ts": 'export { run } from "our-runner";',
      "our-runner/index.d.ts": 'export * from "./run.js";\nexport { Unused } from "missing";',
      "our-runner/run.d.ts": `import type { Server } from "node:net";
import { type Speed as Pace } from "./speed.js";
/** Runs. */
export declare function run(pace: Pace, server?: Server): void;
export declare function walk(): void;`,
      "our-runner/speed.d.ts": "export interface Speed { readonly value: number }",
    },
    "one",
  );
  expect(texts.get("one")).toBe(`import type { Server } from "node:net";
/** Runs. */
declare function run(pace: Speed, server?: Server): void;
interface Speed { readonly value: number }
export {
  run,
};
`);
});

it("declares a type only once when several entry points export it", () => {
  const texts = joined(
    {
      "one.d.ts": 'export type { Same } from "./same.js";',
      "deep/two.d.ts": 'export { Same as Other } from "../same.js";',
      "same.d.ts": "export declare class Same { #private; }",
    },
    "one",
    "deep/two",
  );
  expect(texts.get("shared-types")).toBe(
    "declare class Same { #private; }\nexport {\n  Same,\n};\n",
  );
  expect(texts.get("one")).toBe(
    'import { Same } from "./shared-types.cjs";\nexport {\n  type Same,\n};\n',
  );
  expect(texts.get("deep/two")).toBe(
    'import { Same } from "../shared-types.cjs";\nexport {\n  Same as Other,\n};\n',
  );
});

it("renames a clashing name everywhere and leaves type parameters alone", () => {
  const texts = joined(
    {
      "one.d.ts": `import * as all from "./other.js";
export interface Item { readonly next: Item }
export declare const items: typeof all.list;
export type First<Item> = Item extends (infer all)[] ? all : import("./other.js").Item;`,
      "other.d.ts": "export interface Item { Item: 1 }\nexport declare const list: Item[];",
    },
    "one",
  );
  const text = texts.get("one")!;
  expect(text).toContain("interface Item { readonly next: Item }");
  expect(text).toContain("interface Item_2 { Item: 1 }");
  expect(text).toContain("declare const list: Item_2[];");
  expect(text).toContain("declare const items: typeof list;");
  expect(text).toContain("type First<Item> = Item extends (infer all)[] ? all : Item_2;");
});

it("imports external types, and generates names for default and namespace imports", () => {
  const texts = joined(
    {
      "one.d.ts": `import session, { type Cookie } from "their-session";
import * as http from "node:http";
export declare class Store extends session.Store { cookie: Cookie; server: http.Server }`,
    },
    "one",
  );
  expect(texts.get("one")).toBe(`import type * as node_http from "node:http";
import type { Cookie } from "their-session" with { "resolution-mode": "import" };
import type { default as their_session } from "their-session" with { "resolution-mode": "import" };
declare class Store extends their_session.Store { cookie: Cookie; server: node_http.Server }
export {
  Store,
};
`);
});
