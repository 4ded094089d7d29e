import { expect, it } from "vitest";
import { lockTheSame } from "./share-installed.js";

const lock = (packages: object): string => JSON.stringify({ packages });
const present = {
  "": { name: "workspace" },
  "packages/client": { version: "0.2.0" },
  "node_modules/@d-engine/client": { resolved: "packages/client", link: true },
  "node_modules/yaml": { version: "2.8.0" },
};

it("compares what is of others, and not how the repository is divided", () => {
  const divided = {
    ...present,
    "packages/node": {},
    "node_modules/@d-engine/node": { link: true },
  };
  expect(lockTheSame(lock(present), lock(divided))).toBe(true);
  const updated = { ...present, "node_modules/yaml": { version: "2.9.0" } };
  expect(lockTheSame(lock(present), lock(updated))).toBe(false);
});
