import { relative } from "node:path";
import { BaseSequencer } from "vitest/node";
import { UNIT_PROJECT } from "./selection.mjs";

/** A mutant's run ends at the first failure. The file that killed its neighbor is the best guess. */
class LikelyKillerFirst extends BaseSequencer {
  /** @override @param {import("vitest/node").TestSpecification[]} files */
  async sort(files) {
    const costOf = (/** @type {(typeof files)[number]} */ { project, moduleId }) => {
      const key = `${project.name}:${relative(this.ctx.config.root, moduleId)}`;
      const last = this.ctx.cache.getFileTestResults(key);
      return last?.failed ? -1 : (last?.duration ?? 0);
    };
    return [...files].sort((a, b) => costOf(a) - costOf(b));
  }
}

/**
 * Returns the checkout's vitest settings for Stryker: one worker that runs `include`.
 * @param {(env: { mode: string }) => any} configOf the export of vitest.config.ts
 * @param {readonly string[]} include
 */
export function narrowConfig(configOf, include) {
  /** @type {{ test: { name: string } }[]} */
  const projects = configOf({ mode: "test" }).test.projects;
  const project = projects.find(({ test }) => test.name === UNIT_PROJECT);
  const test = { ...project?.test, include, maxWorkers: 1 };
  return { test: { sequence: { sequencer: LikelyKillerFirst }, projects: [{ ...project, test }] } };
}
