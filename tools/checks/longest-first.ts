import { BaseSequencer, type TestSpecification } from "vitest/node";

/** Files that would otherwise start last in their group, and keep one worker busy on its own. */
export const LONG_FILES = [
  "packages/d-engine/test/jobs-busy.test.ts",
  "tools/checks/interop/kubernetes.test.ts",
  "tools/checks/platforms/windows.test.ts",
  "tools/checks/packages/frameworks.test.ts",
  "tools/checks/packages/one-package.test.ts",
  "tools/checks/packages/next.test.ts",
  "tools/checks/packages/sveltekit.test.ts",
  "tools/checks/compatibility/shared-directory/shared-directory.test.ts",
  "tools/checks/compatibility/programs/programs.test.ts",
  "tools/checks/compatibility/stored-data/all-releases.test.ts",
  "tools/checks/compatibility/surface/single-node.test.ts",
  "tools/checks/interop/bullmq.test.ts",
  "tools/checks/readme.test.ts",
  "tools/faults/chaos/disks/disks.test.ts",
  "tools/faults/chaos/disks/shared-directory.test.ts",
  "tools/faults/chaos/directories/directories.test.ts",
  "tools/faults/chaos/ownership/ownership.test.ts",
  "examples/expand.test.ts",
];

/**
 * Starts `LONG_FILES` first in their groups. A fresh clone has no recorded durations, so vitest
 * orders files by size, and many long tests are short files.
 */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const groupOf = ({ project }: TestSpecification) => project.config.sequence.groupOrder;
    const rankOf = ({ moduleId }: TestSpecification) => {
      const rank = LONG_FILES.findIndex((path) => moduleId.endsWith(`/${path}`));
      return rank === -1 ? LONG_FILES.length : rank;
    };
    return (await super.sort(files)).sort(
      (a, b) => groupOf(a) - groupOf(b) || rankOf(a) - rankOf(b),
    );
  }
}
