import type { Mutation } from "./mutation.js";

const kv = "packages/kv/src";
const node = "packages/node/src";
const server = "packages/server/src";
const client = "packages/client";

/** Bugs in users, roles, tokens and permission checks. */
export const authMutations: readonly Mutation[] = [
  {
    name: "right-not-looked-at-in-the-log",
    breaks: "permissions are checked when a write is applied",
    file: `${kv}/execute.ts`,
    find: "return denial === undefined ? access : recorded(store, command, refused(store, denial));",
    replace: "return denial === undefined ? access : access;",
    tests: [`${kv}/auth/auth.test.ts`],
  },
  {
    name: "right-of-the-usual-put-not-looked-at",
    breaks: "the fast path for puts checks permissions",
    file: `${kv}/auth/named-put.ts`,
    find: "return access.mayWrite({ from, to: from + lowestByte }) ? put : undefined;",
    replace: "return put;",
    tests: [`${kv}/auth/named-put.test.ts`],
  },
  {
    name: "rights-remembered-for-ever",
    breaks: "cached permissions are dropped when auth changes",
    file: `${kv}/auth/named-put.ts`,
    find: "this.#auth === auth && endsWith(",
    replace: "endsWith(",
    tests: [`${kv}/auth/named-put.test.ts`],
  },
  {
    name: "old-password-still-good",
    breaks: "a password change invalidates earlier logins",
    file: `${kv}/auth/auth-state.ts`,
    find: "if (user?.epoch === identity.epoch)",
    replace: "if (user !== undefined)",
    tests: [`${kv}/auth/auth.test.ts`],
  },
  {
    name: "branch-not-taken-unguarded",
    breaks: "both branches of a transaction are authorized",
    file: `${kv}/auth/authorize.ts`,
    find: "first(failure, (one) => operationDenialOf(one, store, access, checked))",
    replace: "undefined",
    tests: [`${kv}/auth/auth.test.ts`],
  },
  {
    name: "session-of-another",
    breaks: "a session's results go only to its owner",
    file: `${kv}/sessions/session-table.ts`,
    find: "session?.owner !== owner;",
    replace: "false;",
    tests: [`${kv}/auth/auth.test.ts`],
  },
  {
    name: "watch-outlives-its-right",
    breaks: "a watch ends when its permission is revoked",
    file: `${node}/kv-node/kv-node.ts`,
    find: "this.#watches.reviewReaders();",
    replace: "",
    tests: [`${client}/test/auth.test.ts`],
  },
  {
    name: "revoked-worker-gets-job",
    breaks: "a waiting worker whose role is revoked gets no job",
    file: `${node}/kv-node/waiting-exchanges.ts`,
    find: "      { caller },\n",
    replace: "      {},\n",
    tests: [`${node}/kv-node/waiting-exchanges.test.ts`],
  },
  {
    name: "read-only-console-trusts-labels",
    breaks: "a read-only console cannot write, whatever a call is labeled",
    file: "packages/console/src/site.ts",
    find: "mayWrite ? admitted : withoutWrites(admitted)",
    replace: "admitted",
    tests: ["packages/console/src/api/read-only.test.ts"],
  },
  {
    name: "read-only-console-changes-jobs",
    breaks: "the store of a read-only console has no way to write",
    file: "packages/console/src/api/read-only.ts",
    find: "carry: refuse,",
    replace: "carry: (command) => store.carry(command),",
    tests: ["packages/console/src/api/read-only.test.ts"],
  },
  {
    name: "members-changed-by-anybody",
    breaks: "only the root role can change membership",
    file: `${node}/services/update-cluster-conf.ts`,
    find: 'node.auth.checkRoot(caller, "change the members");',
    replace: "",
    tests: ["packages/server/test/auth/every-rpc.test.ts"],
  },
  {
    name: "token-of-another-cluster",
    breaks: "a restored cluster rejects the original cluster's tokens",
    file: `${server}/auth/token.ts`,
    find: "[clusterId, claims].join",
    replace: "[claims].join",
    tests: [`${server}/auth/token.test.ts`],
  },
  {
    name: "session-opened-with-an-old-token",
    breaks: "a client uses its new token after it logs in again",
    file: `${client}/src/connections/connection.ts`,
    find: "this.#operations.replace();\n    const last",
    replace: "const last",
    tests: [`${client}/test/auth.test.ts`],
  },
];
