// @group processes quick
import { spawnSync } from "node:child_process";
import { expect, it } from "vitest";

/** Loads the client with each module changed by `edit`, and makes an error. */
function load(edit: string, isCached = true) {
  const code = `
    const vm = require("node:vm");
    let hits = 0;
    if (${isCached})
      require("./cached-modules.cjs").useCache((_, script) => (hits += script.cachedDataRejected === false));
    const { compileFunction } = vm;
    vm.compileFunction = (body, ...rest) => compileFunction(${edit}, ...rest);
    require("../../../lib/client.cjs").connect([]).catch(({ name, stack }) => {
      console.log(JSON.stringify({ hits, name, lines: stack.match(/\\w\\.cjs:\\d+:\\d+/g) }));
    });`;
  const options = { cwd: import.meta.dirname, env: {}, encoding: "utf8" } as const;
  return JSON.parse(spawnSync(process.execPath, ["--eval", code], options).stdout);
}

it("loads modules from the cache, with the same positions in stack traces", () => {
  const cached = load("body");
  expect(cached.hits).toBeGreaterThan(10);
  expect(cached.lines.length).toBeGreaterThan(1);
  expect(cached.lines).toEqual(load("body", false).lines);
});

it("runs the edited code of a module whose length has not changed", () => {
  expect(load(`body.replace('"EngineError"', '"EditedError"')`).name).toBe("EditedError");
});
