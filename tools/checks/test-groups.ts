/**
 * The test files of each group but `unit`, which has all the others. docs/internals/testing.md says what
 * the groups are for. A file that several groups match belongs to the last of them.
 */
export const GROUPS = {
  processes: [
    "packages/{rpc,client,backup,server,d-engine}/test/**/*.test.ts",
    "src/member/server/repair/{data-repair,page-repair,start-agreement}.test.ts",
    "src/store/storage/repair/directory-repair.test.ts",
    "src/member/backup/upload/{continuous-backup,retention,start-mistakes}.test.ts",
    "src/adapters/bullmq/limits.test.ts",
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
    "test/etcd/*like-etcd.test.ts",
    "test/host/{*-page,queue-pages,prometheus,s3-backups}.test.ts",
    "examples/!(three-nodes).test.ts",
    "examples/*/**/*.test.ts",
  ],
  long: [
    "src/simulator/{run-plan,after-loss}.test.ts",
    "src/simulator/checkers/linearizability.test.ts",
    "src/simulator/scenarios/{disks,members,turns,moves,reads,copies}.test.ts",
    "src/simulator/scenarios/{checkpoints,elections,lifetimes,replacement,snapshots,votes}.test.ts",
    "test/raft/membership/joint-crashes.test.ts",
    "src/member/node/driver/checkpoints/random-writes.test.ts",
    "src/host/{transact-simulation,blocking-writes}.test.ts",
    "test/jobs/{faults,feature-faults,tenant-faults}.test.ts",
    "test/jobs/generated/{handlers,output,sagas}.test.ts",
    "src/etcd/{snapshot/etcd-file,import/damaged-file}.test.ts",
    "src/member/backup/{backup,operator}-model.test.ts",
    "packages/kv/{test/damage-model,src/room/store-memory}.test.ts",
    "src/testing/simulate.test.ts",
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
  "test/host/shared-!(settings).test.ts",
  "test/host/{takeover-locks,clean-stop,jobs-kills,schedules}.test.ts",
  "test/host/{continuous-backup,restored-store}.test.ts",
  "tools/checks/compatibility/stored-data/stored-data.test.ts",
  "examples/three-nodes.test.ts",
];
