import { describe, expect, it } from "vitest";
import type { EngineError } from "../../../base/errors.ts";
import { LOG_ORIGIN, type LogIndex, type NodeId, type Term } from "../../../base/ids.ts";
import type { NodeStatus } from "../../../raft/entry.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import { encodePut } from "../../../wire/codec/put-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { fromBinary, peer } from "../../../wire/proto/index.ts";
import { encodeSystemCommand } from "../driver/membership/system-command.ts";
import { VirtualClock } from "../driver/testing/virtual-clock.ts";
import type { BootstrapSetup } from "./bootstrap-setup.ts";
import { ClusterBootstrap } from "./cluster-bootstrap.ts";
import { IncarnationTracker } from "./incarnation-tracker.ts";
import { encodeGreeting, type Greet, introductionOf } from "./introduction.ts";

const clusterId = "c".repeat(32);
const instance = (id: number, life = 0) => `${life}${id}`.padStart(32, "0");
const silent = { info: () => undefined, warn: () => undefined, error: () => undefined };

/** A stub of the applied state that bootstrap depends on. */
class Applied {
  level = 1;
  hasData = false;
  lastApplied = 0 as LogIndex;
  readonly instances = new Map<number, string>();
  configuration: MembershipConfiguration | undefined;
  isMember = (id: NodeId) => this.configuration?.members.some((member) => member.id === id) ?? true;
  formerInstanceOf = (id: NodeId) => this.former.get(id);
  readonly former = new Map<number, string>();
  removalOf: (id: NodeId) => LogIndex | undefined = () => undefined;
  instanceOf = (id: NodeId) => this.instances.get(id);
}

function membersOf(statuses: Readonly<Record<number, NodeStatus>>): MembershipConfiguration {
  const members = Object.entries(statuses).map(([id, status]) => ({
    id: Number(id) as NodeId,
    address: `node-${id}:1`,
    status,
  }));
  return { logId: { index: 9 as LogIndex, term: 1 as Term }, members, outgoingVoters: undefined };
}

/** A set of initial members. Those that are started can handshake with each other. */
class Members {
  readonly clock = new VirtualClock();
  readonly running = new Map<string, ClusterBootstrap>();
  readonly expelled: string[] = [];

  start(
    id: number,
    changes: Partial<BootstrapSetup> & {
      readonly life?: number;
      readonly of?: string;
      readonly term?: number;
    } = {},
  ) {
    const { life, of = clusterId, term = 0, ...setup } = changes;
    const applied = new Applied();
    const members = [1, 2, 3].map((each) => ({
      id: each as NodeId,
      address: `node-${each}:1`,
      status: "active" as const,
    }));
    const bootstrap = new ClusterBootstrap({
      identity: {
        nodeId: id as NodeId,
        clusterId: of,
        instanceId: instance(id, life),
        bootstrap: { logId: LOG_ORIGIN, members, outgoingVoters: undefined },
        joinedAt: LOG_ORIGIN.index,
      },
      isEmpty: true,
      foundWithout: [],
      applied,
      starts: new IncarnationTracker(undefined),
      greet: this.#greet,
      clock: this.clock,
      logger: silent,
      ...setup,
    });
    this.running.set(`node-${id}:1`, bootstrap);
    const votes = { term, abstains: 0, peerHasEntries: false };
    bootstrap.begin({
      term: () => term as Term,
      configuration: () =>
        applied.configuration ?? { logId: LOG_ORIGIN, members, outgoingVoters: undefined },
      abstain: (until, peerHasEntries) => {
        votes.abstains = until;
        votes.peerHasEntries = peerHasEntries;
      },
      expel: (error: EngineError) => {
        this.expelled.push(`${id} ${error.code}: ${error.message}`);
      },
    });
    return { founding: bootstrap, applied, votes };
  }

  readonly #greet: Greet = async (address, request) => {
    const asked = this.running.get(address);
    const from = introductionOf(fromBinary(peer.GreetRequestSchema, request).from);
    if (asked === undefined || from === undefined) return "no answer";
    return { body: encodeGreeting(asked.greeted(from)), headers: { get: () => [] } };
  };
}

describe("ClusterBootstrap", () => {
  it("lets members with empty logs participate only after all have confirmed that they are new", async () => {
    const members = new Members();
    const [one, two] = [members.start(1).founding, members.start(2).founding];
    await members.clock.advance(5_000);
    expect(one.refusal?.message).toContain("node 3 (node-3:1): no answer");
    expect(two.refusal?.code).toBe("CLUSTER_UNAVAILABLE");
    const three = members.start(3).founding;
    await members.clock.advance(1_000);
    expect([one, two, three].map(({ refusal }) => refusal)).toEqual([
      undefined,
      undefined,
      undefined,
    ]);
  });

  it("contacts initial members at their currently configured addresses", async () => {
    const members = new Members();
    const addresses = [1, 2, 3].map((id) => ({ id: id as NodeId, address: `moved-${id}:1` }));
    const all = addresses.map(({ id, address }) => {
      const { founding } = members.start(id, { addresses });
      members.running.delete(`node-${id}:1`);
      members.running.set(address, founding);
      return founding;
    });
    await members.clock.advance(500);
    expect(all.map(({ refusal }) => refusal)).toEqual([undefined, undefined, undefined]);
  });

  it("learns of its own removal from a member that has changed address", async () => {
    const members = new Members();
    const { founding, applied } = members.start(3, { isEmpty: false });
    members.running.clear();
    members.running.set("moved:1", founding);
    applied.former.set(1, instance(1));
    applied.removalOf = () => 7 as LogIndex;
    const objection = async (address: string) => {
      const setup = { isEmpty: false, mayReplace: true, addresses: [{ address }] };
      const { members: known } = membersOf({ 1: "active", 2: "active", 3: "active" });
      return await members.start(1, setup).founding.objection(known);
    };
    expect(await objection("nobody:1")).toBeUndefined();
    expect(await objection("moved:1")).toMatch(/^node 3 at moved:1 says: .* was removed/);
  });

  describe("beside a member older than 0.6.0", () => {
    const all = membersOf({ 1: "active", 2: "active", 3: "active" }).members;
    const advice = /node 2 runs a d-engine older than 0.6.0.* upgrade all members to 0.6.0 first/;
    const withOldMember = (): Members => {
      const members = new Members();
      const { founding } = members.start(2);
      const introduction = { ...founding.introduction, featureLevel: 11 };
      Object.defineProperty(founding, "introduction", { value: introduction });
      return members;
    };

    it("does not bootstrap a cluster", async () => {
      const members = withOldMember();
      members.start(3);
      const { founding } = members.start(1);
      await members.clock.advance(500);
      expect(founding.refusal?.message).toMatch(advice);
    });

    it("does not start, unless the cluster has already left that member behind", async () => {
      const { founding, applied } = withOldMember().start(1, { isEmpty: false });
      await expect(founding.objection(all)).rejects.toMatchObject({
        code: "VERSION_MISMATCH",
        message: expect.stringMatching(advice),
      });
      applied.level = 12;
      expect(await founding.objection(all)).toBeUndefined();
    });
  });

  it("explains how to fix a directory created with different cluster settings", async () => {
    const members = new Members();
    members.start(2);
    const one = members.start(1, { of: "d".repeat(32) }).founding;
    await members.clock.advance(500);
    expect(one.refusal?.message).toMatch(
      /belongs to cluster d{32}, .*also needs another directory$/,
    );
  });

  it.each([
    { name: "knows this node's lost directory", known: instance(1), takesPart: false },
    { name: "knows no directory for this node", known: undefined, takesPart: true },
  ])(
    "queries a peer that calls in with a non-empty log and $name",
    async ({ known, takesPart }) => {
      const members = new Members();
      const third = members.start(3, { isEmpty: false, term: 1, address: "moved:1" });
      if (known !== undefined) third.applied.instances.set(1, known);
      members.running.clear();
      members.running.set("moved:1", third.founding);
      members.start(2);
      const again = members.start(1, { life: 7 }).founding;
      await members.clock.advance(500);
      again.greeted(third.founding.introduction);
      await members.clock.advance(500);
      expect(again.refusal === undefined).toBe(takesPart);
      expect(members.expelled).toHaveLength(takesPart ? 0 : 1);
    },
  );

  it("stops a member whose ID is recorded for another data directory", () => {
    const members = new Members();
    for (const id of [1, 2]) {
      const { founding, applied } = members.start(id, { isEmpty: false });
      applied.instances.set(1, instance(1)).set(2, instance(2, 7));
      founding.tick();
      founding.tick();
    }
    expect(members.expelled).toEqual([
      expect.stringMatching(/^2 NODE_REPLACED: .*member replace 2/),
    ]);
  });

  it("bootstraps without a member listed in foundWithout", async () => {
    const members = new Members();
    const foundWithout = [3 as NodeId];
    const pair = [members.start(1, { foundWithout }), members.start(2, { foundWithout })];
    await members.clock.advance(500);
    expect(pair.map(({ founding }) => founding.refusal)).toEqual([undefined, undefined]);
  });

  it("stops a member that a peer reports as replaced, quoting the peer's reason", async () => {
    const members = new Members();
    const third = members.start(3, { isEmpty: false });
    third.applied.instances.set(1, instance(1));
    const again = members.start(1, { life: 7 }).founding;
    await members.clock.advance(500);
    expect(members.expelled).toEqual([
      expect.stringMatching(
        /^1 NODE_REPLACED: node 3 at node-3:1 says: node 1 is known as instance/,
      ),
    ]);
    expect(again.refusal).toBeDefined();
  });

  it("stops a member that was removed before it had a log", async () => {
    const members = new Members();
    const third = members.start(3, { isEmpty: false });
    third.applied.removalOf = () => 11 as LogIndex;
    members.start(1);
    await members.clock.advance(500);
    expect(members.expelled).toEqual([expect.stringMatching(/^1 NODE_REMOVED: .* log entry 11/)]);
  });

  it("stops a member that lost its data directory, so that it can be replaced on the next startup", async () => {
    const members = new Members();
    const third = members.start(3, { isEmpty: false });
    third.applied.instances.set(1, instance(1));
    members.start(1, { life: 7, mayReplace: true });
    await members.clock.advance(500);
    expect(members.expelled).toEqual([
      expect.stringMatching(/^1 CLUSTER_UNAVAILABLE: .* when it is started again$/),
    ]);
  });

  it("stops a member that was removed and not re-added", async () => {
    const members = new Members();
    const third = members.start(3, { isEmpty: false });
    third.applied.configuration = membersOf({ 2: "active", 3: "active" });
    third.applied.former.set(1, instance(1));
    members.start(1, { life: 7 });
    await members.clock.advance(500);
    expect(members.expelled).toEqual([
      expect.stringMatching(/^1 NODE_REMOVED: .*"d-engine member replace 1 HOST:PORT"/),
    ]);
  });

  it("does not record a re-added node as an initial member, but makes it restart and join", async () => {
    const members = new Members();
    const third = members.start(3, { isEmpty: false });
    third.applied.configuration = membersOf({ 1: "promotable", 2: "active", 3: "active" });
    const met: number[] = [];
    third.founding.onUnknown = ({ nodeId }) => void met.push(nodeId);
    members.start(1, { life: 7 });
    await members.clock.advance(500);
    expect(members.expelled).toEqual([
      expect.stringMatching(
        /^1 CLUSTER_UNAVAILABLE: .* will join the cluster when it is started again$/,
      ),
    ]);
    expect(met).not.toContain(1);
  });

  it("forgets an instance ID seen in the log once that member's removal is applied", async () => {
    const members = new Members();
    const third = members.start(3, { isEmpty: false });
    const command = encodeSystemCommand({
      kind: "registerInstance",
      nodeId: 1 as NodeId,
      instanceId: instance(1),
    });
    const payload = { kind: "command", command } as const;
    third.founding.logged([{ index: 2 as LogIndex, term: 1 as never, payload }]);
    const greeting = () =>
      third.founding.greeted({
        clusterId,
        nodeId: 1 as NodeId,
        instanceId: instance(1, 7),
        hasData: false,
        term: 0 as Term,
      });
    expect(greeting()).toMatchObject({ standing: "replaced", knownAs: instance(1) });
    third.applied.lastApplied = 9 as LogIndex;
    expect(greeting()).toMatchObject({ standing: "unknown", knownAs: undefined });
  });

  it("abstains from voting in terms that other members have already reached", async () => {
    const members = new Members();
    members.start(1, { term: 4 });
    members.start(2, { term: 1 });
    const { founding, votes } = members.start(3, { life: 2 });
    await members.clock.advance(500);
    expect(founding.refusal).toBeUndefined();
    expect(votes.abstains).toBe(4);
  });

  it("supports no empty log for as long as a member has entries, even without data", async () => {
    const members = new Members();
    members.start(1, { term: 1, isEmpty: false });
    members.start(2, { life: 2 });
    const { founding, votes } = members.start(3, { life: 2 });
    await members.clock.advance(500);
    expect([founding.refusal, votes.peerHasEntries]).toEqual([undefined, true]);
    members.running.delete("node-1:1");
    await members.clock.advance(5_000);
    expect(votes.peerHasEntries).toBe(true);
    members.start(1, { life: 2 });
    await members.clock.advance(5_000);
    expect(votes.peerHasEntries).toBe(false);
  });

  it("recognizes a data directory from a log entry that is appended but not yet applied", async () => {
    const members = new Members();
    const third = members.start(3, { isEmpty: false }).founding;
    const command = encodeSystemCommand({
      kind: "registerInstance",
      nodeId: 1 as NodeId,
      instanceId: instance(1),
    });
    const payload = { kind: "command", command } as const;
    third.logged([{ index: 2 as LogIndex, term: 1 as never, payload }]);
    const first = members.start(1).founding;
    members.start(2, { life: 1 });
    await members.clock.advance(500);
    expect(first.refusal).toBeUndefined();
    expect(members.expelled).toEqual([]);
  });

  it("tells a node to join if the entry that adds it again is not applied yet", async () => {
    const members = new Members();
    const { applied } = members.start(3, { isEmpty: false, isBeingAdded: (id) => id === 1 });
    applied.configuration = membersOf({ 2: "active", 3: "active" });
    members.start(1, { life: 1 });
    await members.clock.advance(500);
    expect(members.expelled).toEqual([expect.stringMatching(/^1 CLUSTER_UNAVAILABLE: .*re-added/)]);
  });

  it("waits until a member that has data has recorded this node's instance ID", async () => {
    const members = new Members();
    const third = members.start(3, { isEmpty: false });
    third.applied.hasData = true;
    const met: number[] = [];
    third.founding.onUnknown = ({ nodeId }) => void met.push(nodeId);
    const first = members.start(1, { foundWithout: [2 as NodeId] }).founding;
    await members.clock.advance(500);
    expect(first.refusal?.message).toContain("has not recorded this node yet");
    expect(met).toContain(1);
    third.applied.instances.set(1, instance(1));
    await members.clock.advance(2_000);
    expect(first.refusal).toBeUndefined();
  });

  it("does not count a member as new while its data is logged but not yet applied", async () => {
    const members = new Members();
    const third = members.start(3, { isEmpty: false }).founding;
    const payload = {
      kind: "command",
      command: encodePut(new Slab(), Buffer.from("key"), Buffer.from("value")),
    } as const;
    third.logged([{ index: 2 as LogIndex, term: 1 as Term, payload }]);
    const wiped = [1, 2].map((id) => members.start(id, { life: 7 }).founding);
    await members.clock.advance(5_000);
    const waiting = expect.stringContaining("node 3 (node-3:1): it has data");
    expect(wiped.map(({ refusal }) => refusal?.message)).toEqual([waiting, waiting]);
  });

  it("gives up its directory only on the word of a peer that knows the secret", async () => {
    const members = new Members();
    const { applied } = members.start(3, { isEmpty: false });
    applied.former.set(1, instance(1));
    applied.removalOf = () => 7 as LogIndex;
    const objection = (refusal: string | undefined) => {
      const secret = { sign: () => ({}), refuse: () => refusal };
      const { founding } = members.start(1, { isEmpty: false, mayReplace: true, secret });
      return founding.objection(membersOf({ 1: "active", 2: "active", 3: "active" }).members);
    };
    expect(await objection("it has another cluster_secret")).toBeUndefined();
    expect(await objection(undefined)).toMatch(/^node 3 at node-3:1 says: .* was removed/);
  });

  it("ignores peers that cannot prove their membership", async () => {
    const members = new Members();
    members.start(3, { isEmpty: false }).applied.instances.set(1, instance(1, 9));
    const secret = {
      sign: (headers: Readonly<Record<string, string>>) => headers,
      refuse: () => "it has another cluster_secret",
    };
    const first = members.start(1, { secret }).founding;
    await members.clock.advance(500);
    expect(members.expelled).toEqual([]);
    expect(first.refusal?.message).toContain("node 3 (node-3:1): it has another cluster_secret");
  });

  it("accepts writes once all initial members are recorded, and names the missing ones", async () => {
    const members = new Members();
    const { founding, applied } = members.start(1, { isEmpty: false });
    for (const id of [1, 2]) applied.instances.set(id, instance(id));
    expect(founding.takesCommands).toBe(false);
    const waiting = founding.whenTakingCommands(1_000).catch(({ message }) => message);
    await members.clock.advance(1_100);
    expect(await waiting).toContain("has not heard from node 3 (node-3:1)");
    const patient = founding.whenTakingCommands(1_000);
    applied.instances.set(3, instance(3));
    await members.clock.advance(10);
    await patient;
    expect(founding.takesCommands).toBe(true);
  });
});
