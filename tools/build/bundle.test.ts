import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import { pathToFileURL } from "node:url";
import { afterEach, beforeEach, expect, it } from "vitest";

let checkout: string;
let bundlePackages: () => Promise<void>;

beforeEach(async () => {
  checkout = mkdtempSync(join(tmpdir(), "bundle-"));
  for (const folder of ["tools/build", "packages/one/dist/three", "packages/one/src/three"]) {
    mkdirSync(join(checkout, folder), { recursive: true });
  }
  symlinkSync(join(import.meta.dirname, "../../node_modules"), join(checkout, "node_modules"));
  const script = join(checkout, "tools/build/bundle.mjs");
  copyFileSync(join(import.meta.dirname, "bundle.mjs"), script);
  const target = (name: string) => ({
    "d-engine-modules": `./dist/${name}.js`,
    default: `./lib/${name}.js`,
  });
  const each = { "d-engine-modules": "./dist/*/index.js", default: "./lib/*.js" };
  const exports = { ".": target("index"), "./two": target("two"), "./*": each };
  const manifest = { type: "module", exports };
  writeFileSync(join(checkout, "packages/one/package.json"), JSON.stringify(manifest));
  module("part", "export class Part {}");
  module("index", 'export { Part } from "./part.js"; export { join } from "node:path";');
  module("two", 'import { Part } from "./part.js"; export const made = new Part();');
  module("three/index", 'import { Part } from "../part.js"; export const other = new Part();');
  ({ bundlePackages } = await import(pathToFileURL(script).href));
});

afterEach(() => rmSync(checkout, { recursive: true, force: true }));

/** Writes a compiled module, backdated by `agoSeconds`. */
function module(name: string, code: string, agoSeconds = 60): void {
  const path = join(checkout, "packages/one/dist", `${name}.js`);
  writeFileSync(path, code);
  const source = join(checkout, "packages/one/src", `${name}.ts`);
  writeFileSync(source, code);
  const sources = [relative(dirname(path), source)];
  const map = { version: 3, sources, names: [], mappings: "AAAA" };
  writeFileSync(`${path}.map`, JSON.stringify(map));
  const at = Date.now() / 1000 - agoSeconds;
  utimesSync(path, at, at);
}

const made = (name: string) => join(checkout, "packages/one/lib", name);

it("bundles a package so that all entry points share one copy of each class", async () => {
  await bundlePackages();
  const { Part } = await import(pathToFileURL(made("index.js")).href);
  const two = await import(pathToFileURL(made("two.js")).href);
  expect(two.made).toBeInstanceOf(Part);
  const three = await import(pathToFileURL(made("three.js")).href);
  expect(three.other).toBeInstanceOf(Part);
  const maps = readdirSync(made("")).filter((name) => name.endsWith(".map"));
  const sources = maps.flatMap((name) => JSON.parse(readFileSync(made(name), "utf8")).sources);
  expect(sources).toContain("../src/part.ts");
});

it("rebundles only when a module has changed", async () => {
  await bundlePackages();
  const { mtimeMs } = statSync(made("index.js"));
  await bundlePackages();
  expect(statSync(made("index.js")).mtimeMs).toBe(mtimeMs);
  module("part", "export class Part { changed = true }", -60);
  await bundlePackages();
  expect((await import(`${pathToFileURL(made("two.js")).href}?again`)).made).toEqual({
    changed: true,
  });
});
