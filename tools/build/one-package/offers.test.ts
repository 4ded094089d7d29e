import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { describe, expect, it } from "vitest";
import { readManifest } from "./manifests.mjs";

const root = join(import.meta.dirname, "..", "..", "..");
const ours = join(root, "packages");
const [all, main, adapters] = [root, join(ours, "d-engine"), join(ours, "adapters")].map(
  readManifest,
);

describe("the d-engine package", () => {
  it("re-exports every adapter from a one-line file in src/host/adapters", () => {
    const folder = join(main!.name, "src", "adapters");
    const offered = readdirSync(join(ours, folder)).map((name) => basename(name, ".ts"));
    const existing = readdirSync(join(ours, "adapters", "src"), { withFileTypes: true });
    expect(offered.sort()).toEqual(
      existing
        .filter((entry) => entry.isDirectory())
        .map(({ name }) => name)
        .sort(),
    );
    for (const name of offered) {
      const text = readFileSync(join(ours, folder, `${name}.ts`), "utf8");
      expect(text).toContain(`export * from "@d-engine/adapters/${name}";`);
    }
  });

  it("has the same entry points in the all-in-one package, including in typesVersions", () => {
    const subpaths = Object.keys(main!.exports!).filter((path) => path !== "./internal");
    expect(Object.keys(all!.exports!)).toEqual([...subpaths, "./package.json"]);
    const deeper = subpaths.slice(1).map((path) => path.replace("./", ""));
    expect(Object.keys(all!.typesVersions!["*"]!)).toEqual(deeper);
    expect(all!.version).toBe(main!.version);
  });

  it("lists the adapters' libraries as optional peer dependencies, as strict package managers require", () => {
    expect(all!.peerDependencies).toEqual(adapters!.peerDependencies);
    expect(all!.peerDependenciesMeta).toEqual(adapters!.peerDependenciesMeta);
  });
});
