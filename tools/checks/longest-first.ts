import { BaseSequencer, type TestSpecification } from "vitest/node";

/** Files that would otherwise start last in their group, and keep one worker busy on its own. */
export const LONG_FILES = [
  "test/kv/pages-model.test.ts",
  "test/host/jobs-busy.test.ts",
  "tools/checks/interop/kubernetes.test.ts",
  "tools/checks/packages/frameworks.test.ts",
  "tools/checks/packages/package-tools.test.ts",
  "tools/checks/packages/one-package.test.ts",
  "tools/checks/packages/newcomer-git.test.ts",
  "tools/checks/packages/next.test.ts",
  "tools/checks/packages/sveltekit.test.ts",
  "tools/checks/compatibility/shared-directory/shared-directory.test.ts",
  "tools/checks/compatibility/manual/programs.test.ts",
  "tools/checks/compatibility/stored-data/all-releases.test.ts",
  "tools/checks/compatibility/stored-data/stored-data.test.ts",
  "test/host/shared-takeover.test.ts",
  "test/host/jobs-kills.test.ts",
  "tools/checks/interop/patroni.test.ts",
  "tools/checks/interop/bullmq.test.ts",
  "tools/checks/readme.test.ts",
  "examples/expand.test.ts",
  // Simulations follow each file with real processes, so that two of those seldom share the cores.
  "tools/faults/chaos/disks/disks.test.ts",
  "tools/faults/applications/tenants.test.ts",
  "test/jobs/generated/handlers.test.ts",
  "tools/faults/applications/applications.test.ts",
  "tools/faults/applications/takeover.test.ts",
  "src/simulator/run-plan.test.ts",
  "tools/faults/chaos/chaos.test.ts",
  "tools/faults/model/model.test.ts",
  "tools/faults/applications/cluster.test.ts",
  "test/jobs/feature-faults.test.ts",
  "tools/faults/chaos/jobs/jobs.test.ts",
  "test/jobs/faults.test.ts",
  "test/jobs/generated/sagas.test.ts",
  "src/host/transact-simulation.test.ts",
  "tools/checks/compatibility/stored-data/interrupted-conversion.test.ts",
  "bench/bench.test.ts",
  "tools/faults/chaos/leaks/leaks.test.ts",
  "tools/faults/chaos/directories/directories.test.ts",
  "tools/faults/chaos/ownership/ownership.test.ts",
  "tools/faults/crash-test/crash-test.test.ts",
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
