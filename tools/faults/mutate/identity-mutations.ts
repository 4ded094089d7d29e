import type { Mutation } from "./mutation.js";

const client = "packages/client/src";
const core = "packages/core/src";
const node = "packages/node/src";
const storage = "packages/storage/src";
const moves = "packages/simulator/src/scenarios/moves.test.ts";
const scenes = "packages/simulator/src/scenarios/directories.test.ts";

/** Bugs that let a call reach the wrong cluster. */
const clusters: readonly Mutation[] = [
  {
    name: "writes-for-another-cluster",
    breaks: "a write takes effect only in the intended cluster",
    file: `${node}/streams/own-cluster.ts`,
    find: "if (meant === undefined || meant === clusterId) return;",
    replace: 'if (meant !== "") return;',
    tests: [scenes, `${node}/streams/own-cluster.test.ts`],
  },
  {
    name: "relay-drops-cluster-id",
    breaks: "a relayed call takes effect only in the intended cluster",
    file: "packages/server/src/wire/member-relay.ts",
    find: '["authorization", "token", FOR_CLUSTER_HEADER]',
    replace: '["authorization", "token"]',
    tests: ["packages/server/src/wire/member-relay.test.ts"],
  },
  {
    name: "client-means-no-cluster",
    breaks: "a client stays with the cluster that it first reached",
    file: `${client}/connections/known-cluster.ts`,
    find: "return this.id === undefined ? own : { ...own, [FOR_CLUSTER_HEADER]: this.id };",
    replace: "return own;",
    tests: [scenes, `${client}/connections/known-cluster.test.ts`],
  },
];

/** Bugs in cluster bootstrap. */
const founding: readonly Mutation[] = [
  {
    name: "founds-without-asking",
    breaks: "an empty node prefers an existing cluster to a new one",
    file: `${node}/members/cluster-bootstrap.ts`,
    find: "this.#mayParticipate = !isInitialMember || !isEmpty;",
    replace: "this.#mayParticipate = true;",
    tests: [scenes, `${node}/members/cluster-bootstrap.test.ts`],
  },
  {
    name: "founds-with-some",
    breaks: "bootstrap waits until all initial members report that they are new",
    file: `${node}/members/cluster-bootstrap.ts`,
    find: "if (this.#missing.size === 0)",
    replace: "if (this.#missing.size < this.#others.length)",
    tests: [scenes, `${node}/members/cluster-bootstrap.test.ts`],
  },
  {
    name: "writes-before-all-are-recorded",
    breaks: "writes wait until all initial members' directories are recorded",
    file: `${node}/members/cluster-bootstrap.ts`,
    find: "this.#takesCommands = !isInitialMember;",
    replace: "this.#takesCommands = true;",
    tests: [scenes, `${node}/members/cluster-bootstrap.test.ts`],
  },
  {
    name: "caller-counts-as-new",
    breaks: "a member with a log does not count as new",
    file: `${node}/members/cluster-bootstrap.ts`,
    find: "if (from.term === 0)",
    replace: "if (from.term >= 0)",
    tests: [`${node}/members/cluster-bootstrap.test.ts`],
  },
  {
    name: "unapplied-data-counts-as-new",
    breaks: "a member with logged but unapplied data does not count as new",
    file: `${node}/members/cluster-bootstrap.ts`,
    find: " || this.#logged.hasData",
    replace: "",
    tests: [`${node}/members/cluster-bootstrap.test.ts`],
  },
  {
    name: "joined-node-counts-as-new",
    breaks: "a node that has joined proves that a cluster exists",
    file: `${node}/members/cluster-bootstrap.ts`,
    find: " || identity.joinedAt > 0",
    replace: "",
    tests: [scenes],
  },
  {
    name: "former-directory-recorded",
    breaks: "a re-added node may use a new directory",
    file: `${node}/members/instance-registrar.ts`,
    find: "this.#seen.delete(nodeId))",
    replace: "this.#seen.has(nodeId))",
    tests: [`${node}/members/instance-registrar.test.ts`],
  },
];

/** Bugs in detecting rolled-back or copied data directories. */
const directories: readonly Mutation[] = [
  {
    name: "directory-set-back-is-let-in",
    breaks: "a member that lost acknowledged data does not vote",
    file: `${core}/start-lineage.ts`,
    find: "if (start.count <= earlier.count) return false;",
    replace: "if (start.count <= earlier.count) return true;",
    tests: [scenes, `${node}/members/incarnation-tracker.test.ts`],
  },
  {
    name: "directory-set-back-catches-up-by-restarts",
    breaks: "a rolled-back directory stays refused after any number of restarts",
    file: `${core}/start-lineage.ts`,
    find: "earlier.nonce.startsWith(kept)",
    replace: "true",
    tests: [scenes, `${node}/members/incarnation-tracker.test.ts`],
  },
  {
    name: "copy-is-let-in-beside-its-member",
    breaks: "only one process at a time acts as a member",
    file: `${node}/members/incarnation-tracker.ts`,
    find: "if (isOther && isCaller && this.isConnected(id))",
    replace: "if (isOther && !isCaller && this.isConnected(id))",
    tests: [scenes, `${node}/members/incarnation-tracker.test.ts`],
  },
  {
    name: "lost-log-comes-back",
    breaks: "a directory that lost entries stays refused after a restart",
    file: `${node}/members/incarnation-tracker.ts`,
    find: "this.#lost.has(instanceId)",
    replace: "this.#lost.has(start.nonce)",
    tests: [scenes, `${node}/members/incarnation-tracker.test.ts`],
  },
  {
    name: "lost-log-unnoticed",
    breaks: "a leader notices when a follower lost acknowledged entries",
    file: `${core}/handlers/append-entries-response.ts`,
    find: "if (hasLostEntries(progress, response)) node.outbox.lostLog = from;",
    replace: "",
    tests: [scenes, `${core}/handlers/append-entries-response.test.ts`],
  },
  {
    name: "starts-not-counted",
    breaks: "each start increases the start count",
    file: `${core}/start-lineage.ts`,
    find: "last.count + 1",
    replace: "1",
    tests: [scenes, `${storage}/directory/start-file.test.ts`],
  },
  {
    name: "running-member-is-replaced",
    breaks: "a copy cannot replace a running member",
    file: `${node}/services/join-cluster.ts`,
    find: "peer.silentMs < silentMs",
    replace: "peer.silentMs < 0",
    tests: [scenes, `${node}/services/join-cluster.test.ts`],
  },
  {
    name: "lost-directory-replaced-at-once",
    breaks: "a briefly silent member is not replaced by an empty directory",
    file: `${node}/members/succession.ts`,
    find: "witnessed.of(silenceOf(id)) < afterMs",
    replace: "witnessed.of(silenceOf(id)) < 0",
    tests: [`${node}/members/succession.test.ts`],
  },
  {
    name: "removed-member-comes-back-by-itself",
    breaks: "a removed member stays out until an operator adds it",
    file: `${node}/services/join-cluster.ts`,
    find: "if (known === undefined) throw notAdded(id);",
    replace: "if (known === undefined) return true;",
    tests: [`${node}/services/join-cluster.test.ts`],
  },
  {
    name: "directory-given-up-without-secret",
    breaks: "only a peer with the secret can make a node give up its directory",
    file: `${node}/members/cluster-bootstrap.ts`,
    find: " || secret?.refuse(heard.headers, from) !== undefined",
    replace: "",
    tests: [`${node}/members/cluster-bootstrap.test.ts`],
  },
  {
    name: "restart-forgets-logged-additions",
    breaks: "a former directory stays refused after a restart",
    file: `${node}/driver/driver-parts.ts`,
    find: "    setup.onLogged?.(tail);\n",
    replace: "",
    tests: [`${node}/members/start-member.test.ts`],
  },
  {
    name: "former-directory-speaks",
    breaks: "the old directory of a re-added node never counts again",
    file: `${node}/members/member-directories.ts`,
    find: "if (isReadded && this.instanceOf(id) === instanceId) return true;",
    replace: "",
    tests: [`${node}/members/member-directories.test.ts`],
  },
  {
    name: "volume-opened-on-two-machines",
    breaks: "a volume mounted on two machines is opened by only one",
    file: `${storage}/node/lock-contender.ts`,
    find: "if (remote.length === 0) return undefined;",
    replace: "if (remote.length >= 0) return undefined;",
    tests: ["packages/storage/test/directory-lock.test.ts"],
  },
];

/** Bugs in finding members whose address changed. */
const addresses: readonly Mutation[] = [
  {
    name: "any-responder-is-the-member",
    breaks: "members are identified by id, not by address",
    file: `${node}/members/peer-admission.ts`,
    find: "if (expected !== undefined && expected !== peer.nodeId) {",
    replace: "if (expected !== undefined && expected < 0) {",
    tests: [moves],
  },
  {
    name: "moved-members-searched-late",
    breaks: "members that all move together soon elect a leader",
    file: `${node}/members/member-search.ts`,
    find: "await Promise.all(wanted.map(find));",
    replace: "wanted.map(() => find);",
    tests: [`${node}/members/member-search.test.ts`],
  },
  {
    name: "unreached-address-recorded",
    breaks: "an unreachable address never replaces a recorded one",
    file: `${node}/members/address-recorder.ts`,
    find: "return isAlone || this.#setup.isReachedAt(id, place.address) ? place : undefined;",
    replace: "return place;",
    tests: [`${node}/members/address-recorder.test.ts`],
  },
  {
    name: "client-forgets-former-addresses",
    breaks: "a client falls back to a member's former address",
    file: `${client}/routing/leader-cache.ts`,
    find: "for (const { address } of this.#former) known.add(address);",
    replace: "",
    tests: [`${client}/routing/leader-cache.test.ts`],
  },
  {
    name: "unrecorded-member-not-followed",
    breaks: "a learner that moved before its first handshake is still found",
    file: `${node}/members/cluster-bootstrap.ts`,
    find: "this.onMember?.(from);",
    replace: "if (known(from.nodeId)) this.onMember?.(from);",
    tests: [moves],
  },
  {
    name: "swapped-members-not-searched",
    breaks: "members that swap addresses find each other",
    file: `${node}/members/member-search.ts`,
    find: "id === undefined || member.id === id",
    replace: "id !== 0 || member.id === id",
    tests: [`${node}/members/member-search.test.ts`],
  },
  {
    name: "leader-not-asked-for",
    breaks: "a member finds its leader after both have moved",
    file: `${node}/members/member-search.ts`,
    find: "answer?.leaderAddress ?? []",
    replace: "answer?.from.address ?? []",
    tests: [moves],
  },
  {
    name: "client-stays-with-cut-off-node",
    breaks: "a client behind a load balancer leaves a node that cannot serve",
    file: `${client}/connections/stale-connection-detector.ts`,
    find: "const staleAfterMs = 10_000;",
    replace: "const staleAfterMs = 1e9;",
    tests: [moves],
  },
];

/** Bugs in cluster, member and directory identity. */
export const identityMutations: readonly Mutation[] = [
  ...clusters,
  ...founding,
  ...directories,
  ...addresses,
];
