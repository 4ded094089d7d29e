import { describe, expect, it } from "vitest";
import { LOG_ORIGIN, type LogIndex, type NodeId, type Term } from "../../../base/ids.ts";
import { cluster, create, fromBinary, toBinary } from "../../../wire/proto/index.ts";
import { CALL_STATUS } from "../../../wire/rpc/call-status.ts";
import type { CallChannel } from "../../../wire/rpc/call-types.ts";
import { VirtualClock } from "../driver/testing/virtual-clock.ts";
import { maskedInstanceId } from "../members/instance-mask.ts";
import { encodeGreeting, type Greet, type Greeting } from "../members/introduction.ts";
import { claimMemberSlot, type MemberSlotSetup } from "./claim-member-slot.ts";

const clusterId = "c".repeat(32);
const [own, lost, drawn] = ["1".repeat(32), "2".repeat(32), "3".repeat(32)] as const;
const members = [1, 2, 3].map((id) => ({
  id: id as NodeId,
  address: `node-${id}:1`,
  status: "active" as const,
}));

/** Sets up an empty node 1. Peers return `greetings`, and `refuse` controls the leader. */
function newcomer(
  greetings: Readonly<Record<number, Partial<Greeting>>>,
  changes: Partial<MemberSlotSetup> = {},
) {
  const clock = new VirtualClock();
  const asked: cluster.JoinRequest[] = [];
  const called = new Set<string>();
  const warned: string[] = [];
  const outside = {
    pending: undefined as string | undefined,
    refuse: (_request: cluster.JoinRequest): string | undefined => undefined,
    refusedWith: CALL_STATUS.UNAVAILABLE as number,
  };
  const greet: Greet = async (address) => {
    called.add(address);
    const id = Number(/\d/.exec(address)?.[0]);
    const greeting = greetings[id];
    if (greeting === undefined) return "no answer";
    const from = {
      clusterId,
      nodeId: id as NodeId,
      instanceId: own,
      hasData: true,
      term: 3 as Term,
      featureLevel: 12,
    };
    const usual = {
      from,
      standing: "unknown",
      reason: "",
      knownAs: undefined,
      mustJoin: false,
    } as const;
    const body = encodeGreeting({ ...usual, lastApplied: 5 as LogIndex, ...greeting });
    return { body, headers: { get: () => [] } };
  };
  const connect = (address: string): CallChannel => {
    called.add(address);
    return {
      ask: ({ path }: { path: string }, bytes: Uint8Array, answered: (answer: unknown) => void) => {
        if (path.endsWith("DiscoverLeader")) {
          const leader = { leaderId: 3, leaderAddress: "node-3:1", term: 3n };
          const schema = cluster.LeaderDiscoveryResponseSchema;
          answered(toBinary(schema, create(schema, leader)));
          return () => undefined;
        }
        const request = fromBinary(cluster.JoinRequestSchema, bytes);
        asked.push(request);
        const refusal = outside.refuse(request);
        if (refusal !== undefined) {
          answered({ code: outside.refusedWith, details: refusal, metadata: { get: () => [] } });
          return () => undefined;
        }
        const schema = cluster.JoinResponseSchema;
        const nodes = members.map(({ id, address }) => ({ id, address }));
        const taken = { clusterId, joinedAt: 9n, bootstrap: { nodes } };
        answered(
          toBinary(schema, create(schema, { success: true, ...(request.onlyAsks ? {} : taken) })),
        );
        return () => undefined;
      },
      close: () => undefined,
    } as never;
  };
  const say = () => undefined;
  const logger = { debug: say, info: say, warn: (line: string) => warned.push(line), error: say };
  const place = claimMemberSlot({
    identity: {
      nodeId: 1 as NodeId,
      clusterId,
      instanceId: own,
      bootstrap: { logId: LOG_ORIGIN, members, outgoingVoters: undefined },
      joinedAt: LOG_ORIGIN.index,
    },
    start: undefined,
    term: 0 as Term,
    address: "node-1:1",
    mayReplace: true,
    pending: {
      known: async () => outside.pending,
      draw: async () => {
        outside.pending = drawn;
        return drawn;
      },
      forget: async () => {
        outside.pending = undefined;
      },
    },
    ...{ greet, connect, clock, logger },
    ...changes,
  });
  return { place, clock, asked, called, warned, outside };
}

const replaced = { standing: "replaced", knownAs: lost } as const;

describe("claimMemberSlot", () => {
  it("does not join members that are older than 0.6.0", async () => {
    const old = {
      clusterId,
      nodeId: 2 as NodeId,
      instanceId: lost,
      hasData: true,
      term: 3 as Term,
    };
    const { place, asked } = newcomer({
      2: { from: { ...old, featureLevel: 11 }, mustJoin: true },
    });
    await expect(place).rejects.toMatchObject({ code: "VERSION_MISMATCH" });
    expect(asked).toEqual([]);
  });

  it("does not join if the other members are new or unreachable", async () => {
    expect(await newcomer({ 2: {}, 3: {} }).place).toBeUndefined();
    expect(await newcomer({}).place).toBeUndefined();
  });

  it("does a dry run, then replaces the lost data directory under a new instance ID", async () => {
    const { place, asked } = newcomer({ 3: replaced });
    expect((await place)?.identity).toMatchObject({ instanceId: drawn, joinedAt: 9 });
    expect(asked.map(({ onlyAsks, instanceId }) => [onlyAsks, instanceId])).toEqual([
      [true, own],
      [false, drawn],
    ]);
    expect(asked[1]).toMatchObject({ replacesInstanceId: lost, hasLostDirectory: true });
  });

  it("does not replace a lost data directory when mayReplace is false", async () => {
    const { place, asked } = newcomer({ 3: replaced }, { mayReplace: false });
    expect(await place).toBeUndefined();
    expect(asked).toEqual([]);
  });

  it("joins if its node ID was re-added to the cluster, regardless of mayReplace", async () => {
    const { place } = newcomer({ 3: { mustJoin: true } }, { mayReplace: false });
    expect((await place)?.identity.joinedAt).toBe(9);
  });

  it("trusts the member with the highest applied index", async () => {
    const behind = { ...replaced, lastApplied: 4 as LogIndex };
    const { place } = newcomer({ 2: behind, 3: { mustJoin: true } }, { mayReplace: false });
    expect((await place)?.identity.joinedAt).toBe(9);
  });

  it("contacts the members at their currently configured addresses", async () => {
    const addresses = [2, 3].map((id) => ({ id: id as NodeId, address: `moved-${id}:1` }));
    const { place, called } = newcomer({ 3: replaced }, { addresses });
    expect((await place)?.identity.joinedAt).toBe(9);
    // The leader reported its own address.
    expect([...called].sort()).toEqual(["moved-2:1", "moved-3:1", "node-3:1"]);
  });

  it("retries temporary refusals with backoff and logs the reason once", async () => {
    const { place, clock, asked, warned, outside } = newcomer({ 3: replaced });
    outside.refuse = () => "wait a little";
    await clock.advance(60_000);
    expect(warned).toEqual([
      expect.stringMatching(/^this node has no data and is waiting .*wait a little/),
    ]);
    // Each attempt tries two endpoints.
    expect(asked.length).toBeGreaterThan(40);
    expect(asked.length).toBeLessThan(80);
    outside.refuse = () => undefined;
    await clock.advance(2_000);
    expect((await place)?.identity.joinedAt).toBe(9);
  });

  it("keeps retrying if a refusal that is marked permanent lasts only briefly", async () => {
    const { place, clock, outside } = newcomer({ 3: replaced });
    outside.refuse = () => "never";
    outside.refusedWith = CALL_STATUS.INVALID_ARGUMENT;
    await clock.advance(4_000);
    outside.refuse = () => undefined;
    await clock.advance(2_000);
    expect((await place)?.identity.joinedAt).toBe(9);
  });

  it("fails with the leader's reason if a refusal that is marked permanent persists", async () => {
    const { place, clock, outside } = newcomer({ 3: replaced });
    const ended = expect(place).rejects.toMatchObject({
      code: "NODE_REPLACED",
      message: expect.stringContaining("never"),
    });
    outside.refuse = () => "never";
    outside.refusedWith = CALL_STATUS.INVALID_ARGUMENT;
    await clock.advance(10_000);
    await ended;
  });

  it("recognizes its own masked instance ID after a crash during the join", async () => {
    const pending = {
      known: async () => drawn,
      draw: async () => drawn,
      forget: async () => undefined,
    };
    const replaced = { standing: "replaced", knownAs: maskedInstanceId(drawn) } as const;
    const { place } = newcomer({ 3: replaced }, { pending, mayReplace: false });
    expect((await place)?.identity.instanceId).toBe(drawn);
  });

  it("resumes after a crash when its member slot has already been freed", async () => {
    const removed = { standing: "removed", knownAs: lost } as const;
    expect(await newcomer({ 3: removed }, { mayReplace: false }).place).toBeUndefined();
    const pending = {
      known: async () => drawn,
      draw: async () => drawn,
      forget: async () => undefined,
    };
    const { place, asked } = newcomer({ 3: removed }, { pending });
    expect((await place)?.identity.instanceId).toBe(drawn);
    expect(asked).toHaveLength(1);
  });
});
