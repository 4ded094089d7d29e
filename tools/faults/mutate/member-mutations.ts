import type { Mutation } from "./mutation.js";

const members = "packages/node/src/members";
const server = "packages/server/src";
const limits = ["packages/d-engine/test/member-limits.test.ts"];
const replacement = ["packages/simulator/src/scenarios/replacement.test.ts"];
const replacedCluster = ["packages/d-engine/test/replaced-cluster.test.ts"];

/** Bugs that show when members have different settings, or are replaced. */
export const memberMutations: readonly Mutation[] = [
  {
    name: "limits-not-announced",
    breaks: "the smallest limit of all members applies",
    file: `${members}/handshake.ts`,
    find: "...limitHeaders(identity.limits),",
    replace: "...limitHeaders(),",
    tests: limits,
  },
  {
    name: "store-keeps-its-own-limits",
    breaks: "the smallest limit on keys and values applies",
    file: `${server}/start-kv-node.ts`,
    find: "node.shareLimits(started.limits);",
    replace: "",
    tests: limits,
  },
  {
    name: "entry-must-fit-a-segment",
    breaks: "a follower logs any entry, whatever its segmentBytes",
    file: "packages/storage/src/log/file-log.ts",
    find: "batchBytesLimit: SEGMENT_BYTES_MAX -",
    replace: "batchBytesLimit: Math.min(context.segmentBytes, SEGMENT_BYTES_MAX) -",
    tests: ["packages/storage/src/log/disk-faults.test.ts"],
  },
  {
    name: "append-must-fit-a-request",
    breaks: "a follower receives any entry, whatever its requestBytesMax",
    file: `${server}/peers/peer-services.ts`,
    find: "call.acceptAnySize?.();",
    replace: "",
    tests: limits,
  },
  {
    name: "snapshot-chunk-must-fit-a-request",
    breaks: "a follower receives any snapshot, whatever its requestBytesMax",
    file: `${server}/peers/install-snapshot-call.ts`,
    find: "call.acceptAnySize?.();",
    replace: "",
    tests: limits,
  },
  {
    name: "entry-must-fit-the-send-queue",
    breaks: "a leader sends any entry, whatever its own limits",
    file: `${server}/peers/peer-connection.ts`,
    find: "bytes.length - this.#largestBytes >",
    replace: "bytes.length >",
    tests: ["packages/server/test/peers/peer-transport.test.ts"],
  },
  {
    name: "heartbeats-ignore-a-short-timeout",
    breaks: "heartbeats keep up with the shortest election timeout",
    file: "packages/core/src/replication.ts",
    find: "shortestMs / roundsPerTimeoutMin",
    replace: "shortestMs * roundsPerTimeoutMin",
    tests: ["packages/core/src/replication.test.ts"],
  },
  {
    name: "replaced-voter-only-in-memory",
    breaks: "a replaced voter is expected back after a change of leader",
    file: `${members}/silent-voters.ts`,
    find: "if (refusal === undefined) await this.#record(expected);",
    replace: "this.#unrecorded = expected;",
    tests: replacement,
  },
  {
    name: "replaced-voter-not-in-snapshots",
    breaks: "a replaced voter is expected back after a snapshot",
    file: `${members}/system-records.ts`,
    find: "...expectedRecords(registry),",
    replace: "...expectedRecords(registry).slice(1),",
    tests: [`${members}/member-reservations.test.ts`],
  },
  {
    name: "abandoned-replacement-stays-recorded",
    breaks: "a member that an operator removes stays removed",
    file: `${members}/silent-voters.ts`,
    find: "else await this.#record(undefined);",
    replace: "",
    tests: [`${members}/silent-voters.test.ts`],
  },
  {
    name: "clients-not-told-of-new-members",
    breaks: "idle clients follow a cluster whose members are replaced",
    file: `${server}/services/grpc-server.ts`,
    find: "for (const server of servers) server.announceMembers();",
    replace: "void servers;",
    tests: replacedCluster,
  },
  {
    name: "client-ignores-lost-connections",
    breaks: "a client catches up with changes that it missed while disconnected",
    file: "packages/client/src/routing/member-follower.ts",
    find: "connected === self.#connected && ",
    replace: 'self.#connected !== "" && ',
    tests: ["packages/client/src/routing/member-follower.test.ts"],
  },
];
