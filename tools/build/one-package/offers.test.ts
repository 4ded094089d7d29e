import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { describe, expect, it } from "vitest";
import { readManifest } from "./manifests.mjs";

const root = join(import.meta.dirname, "..", "..", "..");
const ours = join(root, "packages");
const [all, main, adapters] = [root, join(ours, "d-engine"), join(ours, "adapters")].map(
  readManifest,
);

describe("the package d-engine", () => {
  it("has every adapter: a new one needs a file of one line in packages/d-engine/src/adapters", () => {
    const folder = join(main!.name, "src", "adapters");
    const offered = readdirSync(join(ours, folder)).map((name) => basename(name, ".ts"));
    const existing = readdirSync(join(ours, "adapters", "src"), { withFileTypes: true });
    expect(offered).toEqual(
      existing.filter((entry) => entry.isDirectory()).map(({ name }) => name),
    );
    for (const name of offered) {
      const text = readFileSync(join(ours, folder, `${name}.ts`), "utf8");
      expect(text).toContain(`export * from "@d-engine/adapters/${name}";`);
    }
  });

  it("offers the same when everything is packed as one, also to TypeScript that reads no exports", () => {
    const subpaths = Object.keys(main!.exports!).filter((path) => path !== "./internal");
    expect(Object.keys(all!.exports!)).toEqual([...subpaths, "./package.json"]);
    const deeper = subpaths.slice(1).map((path) => path.replace("./", ""));
    expect(Object.keys(all!.typesVersions!["*"]!)).toEqual(deeper);
    expect(all!.version).toBe(main!.version);
  });

  it("names what adapters work with as optional peers, as strict package managers ask for that", () => {
    expect(all!.peerDependencies).toEqual(adapters!.peerDependencies);
    expect(all!.peerDependenciesMeta).toEqual(adapters!.peerDependenciesMeta);
  });
});
