import { runsAll } from "./sample.js";
import { seed } from "./seed.js";

/** Pairs of slow test files of about the same length. A CI run takes one of each pair. */
export const TURNS = [
  [
    "packages/d-engine/test/lost-directory.test.ts",
    "packages/d-engine/test/directory-deleted.test.ts",
  ],
  [
    "packages/d-engine/test/transport-limits.test.ts",
    "packages/d-engine/test/membership-process.test.ts",
  ],
  ["packages/d-engine/test/queue-pages.test.ts", "packages/d-engine/test/console.test.ts"],
  [
    "packages/d-engine/test/console-page.test.ts",
    "packages/d-engine/test/console-handler-page.test.ts",
  ],
  ["packages/d-engine/test/cli/held-process.test.ts", "packages/d-engine/test/cli/process.test.ts"],
  [
    "packages/d-engine/test/directory-console.test.ts",
    "packages/d-engine/test/directory-tools.test.ts",
  ],
  ["packages/d-engine/test/member-limits.test.ts", "packages/d-engine/test/moved-members.test.ts"],
  ["packages/d-engine/test/cli/listings.test.ts", "tools/build/npm-start.test.ts"],
  ["tools/checks/interop/proxies.test.ts", "tools/checks/interop/python.test.ts"],
  ["examples/uploads.test.ts", "examples/coordination.test.ts"],
  ["examples/bank.test.ts", "examples/expand.test.ts"],
  ["examples/simulated-test/lock.test.ts", "tools/checks/packages/memory-limit.test.ts"],
  ["tools/faults/fuzz/hostile/rpcs.test.ts", "tools/faults/fuzz/live/fuzz-node.test.ts"],
  [
    "tools/faults/chaos/ownership/ownership.test.ts",
    "tools/faults/chaos/scenarios/backups.test.ts",
  ],
  [
    "tools/faults/chaos/scenarios/minority-leader.test.ts",
    "tools/faults/chaos/scenarios/topologies.test.ts",
  ],
  [
    "packages/server/src/repair/page-repair.test.ts",
    "packages/server/src/repair/start-agreement.test.ts",
  ],
  ["tools/faults/fuzz/fuzz.test.ts", "packages/etcd/src/snapshot/etcd-file.test.ts"],
  ["packages/d-engine/test/tls.test.ts", "packages/d-engine/test/s3-backups.test.ts"],
  [
    "packages/d-engine/test/used-directory.test.ts",
    "packages/d-engine/test/shared-settings.test.ts",
  ],
  [
    "packages/d-engine/test/cli/secure-command.test.ts",
    "packages/d-engine/test/named-permissions.test.ts",
  ],
  [
    "packages/d-engine/test/framework-shutdown.test.ts",
    "packages/d-engine/test/one-to-three.test.ts",
  ],
  ["tools/checks/packages/next.test.ts", "tools/checks/packages/sveltekit.test.ts"],
  ["packages/d-engine/test/jobs-kills.test.ts", "packages/d-engine/test/jobs-busy.test.ts"],
  ["packages/d-engine/test/directory-lock.test.ts", "packages/server/test/repair/any-file.test.ts"],
  [
    "packages/server/test/auth/member-services.test.ts",
    "packages/server/test/auth/every-rpc.test.ts",
  ],
  [
    "packages/d-engine/test/transfer-space.test.ts",
    "packages/d-engine/test/continuous-backup.test.ts",
  ],
  ["packages/d-engine/test/bad-connections.test.ts", "packages/d-engine/test/etcd-limits.test.ts"],
  [
    "packages/d-engine/test/etcd-serve/deployments.test.ts",
    "packages/d-engine/test/backup-credentials.test.ts",
  ],
  [
    "packages/d-engine/test/directory-copy.test.ts",
    "packages/server/src/repair/data-repair.test.ts",
  ],
  [
    "packages/d-engine/test/storage-page.test.ts",
    "packages/d-engine/test/etcd-gateway-streams.test.ts",
  ],
  ["tools/checks/interop/h2spec.test.ts", "tools/checks/interop/bullmq-from-redis.test.ts"],
  ["tools/checks/platforms/runtimes.test.ts", "tools/checks/platforms/windows.test.ts"],
  [
    "tools/faults/chaos/failover/failover.test.ts",
    "tools/faults/chaos/scenarios/rolling-settings.test.ts",
  ],
  ["packages/jobs/test/faults.test.ts", "packages/jobs/test/feature-faults.test.ts"],
  ["packages/d-engine/src/shared/handover.test.ts", "packages/simulator/src/run-plan.test.ts"],
  ["packages/d-engine/test/prometheus.test.ts", "packages/d-engine/test/scheduled-backups.test.ts"],
  ["examples/agent.test.ts", "tools/checks/packages/saga.test.ts"],
  [
    "packages/d-engine/test/client-contract.test.ts",
    "packages/d-engine/test/engine-contract.test.ts",
  ],
  [
    "tools/checks/compatibility/programs/earlier-releases.test.ts",
    "tools/checks/compatibility/stored-data/later-releases.test.ts",
  ],
  [
    "tools/checks/packages/one-package.test.ts",
    "tools/checks/compatibility/shared-directory/shared-directory.test.ts",
  ],
  [
    "packages/simulator/src/scenarios/members.test.ts",
    "packages/d-engine/src/transact-simulation.test.ts",
  ],
  ["tools/faults/chaos/disks/disks.test.ts", "tools/faults/chaos/directories/directories.test.ts"],
  ["packages/kv/src/room/store-memory.test.ts", "tools/faults/crash-test/crash-test.test.ts"],
  ["tools/faults/chaos/chaos.test.ts", "tools/faults/chaos/jobs/jobs.test.ts"],
  [
    "packages/simulator/src/scenarios/checkpoints.test.ts",
    "packages/simulator/src/scenarios/snapshots.test.ts",
  ],
  [
    "packages/simulator/src/scenarios/elections.test.ts",
    "packages/simulator/src/scenarios/votes.test.ts",
  ],
  [
    "packages/simulator/src/scenarios/lifetimes.test.ts",
    "packages/simulator/src/scenarios/replacement.test.ts",
  ],
  ["packages/d-engine/test/threaded-engine.test.ts", "packages/d-engine/test/join.test.ts"],
  [
    "packages/d-engine/test/directory-commands.test.ts",
    "packages/d-engine/test/framework-loading.test.ts",
  ],
  [
    "packages/d-engine/test/divergence.test.ts",
    "packages/d-engine/test/etcd-serve/listeners.test.ts",
  ],
  ["packages/d-engine/test/watch-process.test.ts", "packages/d-engine/test/backup-process.test.ts"],
  ["packages/d-engine/test/space.test.ts", "packages/d-engine/test/auth-cluster.test.ts"],
  [
    "tools/checks/packages/newcomer.test.ts",
    "tools/checks/compatibility/surface/single-node.test.ts",
  ],
  ["tools/checks/interop/etcd-clients.test.ts", "tools/checks/interop/etcd-failover.test.ts"],
  [
    "packages/simulator/src/scenarios/disks.test.ts",
    "packages/jobs/test/generated/handlers.test.ts",
  ],
  [
    "tools/checks/compatibility/stored-data/interrupted-conversion.test.ts",
    "packages/backup/src/operator-model.test.ts",
  ],
  ["tools/faults/chaos/scenarios/strangers.test.ts", "tools/faults/chaos/pods/ip-version.test.ts"],
  ["packages/d-engine/test/etcd-serve/rescue.test.ts", "packages/etcd/test/json-like-etcd.test.ts"],
  ["tools/checks/interop/nghttp2.test.ts", "tools/checks/interop/node-quick-start.test.ts"],
  [
    "packages/d-engine/test/repair-process.test.ts",
    "packages/d-engine/test/cli/queue-commands.test.ts",
  ],
] as const;

/** `sample` reads the seed's last digits. With those, a file would always get the same variants. */
const turn = Math.floor(seed / 1_000) % 2;

/** The files that this run leaves to another. A release and a run outside CI leave none. */
export const RESTING_FILES: string[] = runsAll ? [] : TURNS.map((pair) => pair[turn]!);
