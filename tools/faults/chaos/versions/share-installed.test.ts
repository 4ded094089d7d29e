import { expect, it } from "vitest";
import { haveSameDependencies } from "./share-installed.ts";

const lock = (packages: object): string => JSON.stringify({ packages });
const present = {
  "": { name: "workspace" },
  "packages/client": { version: "0.2.0", dependencies: { yaml: "^2" } },
  "node_modules/@d-engine/client": { resolved: "packages/client", link: true },
  "node_modules/yaml": { version: "2.8.0" },
  "node_modules/typescript": { version: "7.0.2" },
  "node_modules/vitest": { version: "4.1.0" },
};

it("compares what the product imports or is built with, and ignores test tools and the layout", () => {
  const divided = {
    ...present,
    "packages/node": {},
    "node_modules/vitest": { version: "5.0.0" },
    "node_modules/@d-engine/node": { link: true },
  };
  expect(haveSameDependencies(lock(present), lock(divided))).toBe(true);
  for (const name of ["yaml", "typescript"]) {
    const updated = { ...present, [`node_modules/${name}`]: { version: "9.0.0" } };
    expect(haveSameDependencies(lock(present), lock(updated))).toBe(false);
  }
});
