/**
 * The test files of each group but `unit`, which has all the others. docs/internals/testing.md says what
 * the groups are for. A file that several groups match belongs to the last of them.
 */
export const GROUPS = {
  processes: [
    "packages/{rpc,client,backup,server,d-engine}/test/**/*.test.ts",
    "packages/server/src/repair/{data-repair,page-repair,start-agreement}.test.ts",
    "packages/storage/src/repair/directory-repair.test.ts",
    "packages/backup/src/upload/{continuous-backup,retention,start-mistakes}.test.ts",
    "packages/adapters/src/bullmq/limits.test.ts",
    "tools/build/{npm-start,ensure-built}.test.ts",
    "tools/checks/compatibility/stored-data/*.test.ts",
    "tools/checks/compatibility/surface/{nodes,single-node,tables}.test.ts",
    "tools/faults/test-gaps/commands.test.ts",
    "examples/three-nodes.test.ts",
  ],
  interop: [
    "tools/checks/{interop,packages,platforms}/**/*.test.ts",
    "tools/checks/readme{,-servers}.test.ts",
    "tools/checks/compatibility/programs/programs.test.ts",
    "tools/checks/compatibility/shared-directory/*.test.ts",
    "tools/checks/compatibility/types/types.test.ts",
    "tools/build/one-package/footprint.test.ts",
    "packages/adapters/{src/rate-limiter-flexible/*,test/socket-io}.test.ts",
    "packages/etcd/test/*like-etcd.test.ts",
    "packages/d-engine/test/{*-page,queue-pages,prometheus,s3-backups}.test.ts",
    "examples/!(three-nodes).test.ts",
    "examples/*/**/*.test.ts",
  ],
  long: [
    "packages/simulator/src/{run-plan,after-loss}.test.ts",
    "packages/simulator/src/checkers/linearizability.test.ts",
    "packages/simulator/src/scenarios/{disks,members,turns,moves,reads,copies}.test.ts",
    "packages/simulator/src/scenarios/{checkpoints,elections,lifetimes,replacement,snapshots,votes}.test.ts",
    "packages/core/test/membership/joint-crashes.test.ts",
    "packages/node/src/driver/checkpoints/random-writes.test.ts",
    "packages/d-engine/src/{transact-simulation,blocking-writes}.test.ts",
    "packages/jobs/test/{faults,feature-faults,tenant-faults}.test.ts",
    "packages/jobs/test/generated/{handlers,output,sagas}.test.ts",
    "packages/etcd/src/{snapshot/etcd-file,import/damaged-file}.test.ts",
    "packages/backup/src/{backup,operator}-model.test.ts",
    "packages/kv/{test/damage-model,src/room/store-memory}.test.ts",
    "packages/testing/src/simulate.test.ts",
    "tools/faults/chaos/{directories,disks,pods,ownership,leaks,scenarios,jobs}/*.test.ts",
    "tools/faults/{chaos,chaos/failover}/{chaos,failover}.test.ts",
    "tools/checks/compatibility/stored-data/interrupted-conversion.test.ts",
    "tools/faults/applications/{applications,cluster,takeover,tenants}.test.ts",
    "tools/faults/fuzz/**/*.test.ts",
    "tools/faults/{crash-test/crash-test,model/model}.test.ts",
    "bench/{bench,scale/scale}.test.ts",
  ],
};

/** The files of `processes` that `npm test` runs too: the product that the README shows. */
export const PRODUCT_TESTS = [
  "packages/d-engine/test/shared-!(settings).test.ts",
  "packages/d-engine/test/{takeover-locks,clean-stop,jobs-kills,schedules}.test.ts",
  "packages/d-engine/test/{continuous-backup,restored-store}.test.ts",
  "tools/checks/compatibility/stored-data/stored-data.test.ts",
  "examples/three-nodes.test.ts",
];
