import { expect, it } from "vitest";
import { haveSameDependencies } from "./share-installed.js";

const lock = (packages: object): string => JSON.stringify({ packages });
const present = {
  "": { name: "workspace" },
  "packages/client": { version: "0.2.0" },
  "node_modules/@d-engine/client": { resolved: "packages/client", link: true },
  "node_modules/yaml": { version: "2.8.0" },
};

it("compares third-party packages and ignores the workspace layout", () => {
  const divided = {
    ...present,
    "packages/node": {},
    "node_modules/@d-engine/node": { link: true },
  };
  expect(haveSameDependencies(lock(present), lock(divided))).toBe(true);
  const updated = { ...present, "node_modules/yaml": { version: "2.9.0" } };
  expect(haveSameDependencies(lock(present), lock(updated))).toBe(false);
});
