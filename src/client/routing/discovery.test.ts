import { expect, it } from "vitest";
import { VirtualClock } from "../../member/node/driver/testing/virtual-clock.ts";
import type { ClientTransport } from "../protocol/client-transport.ts";
import { discoverCluster } from "./discovery.ts";

const leaderless = { kind: "answered", result: { members: [], leaderId: undefined } };
const namesOther = {
  kind: "answered",
  result: { members: [{ id: 2, address: "b:2" }], leaderId: 2 },
};
const late = { kind: "failed", failure: { kind: "deadline", message: "timed out" } };
const gone = { kind: "failed", failure: { kind: "unreachable", message: "connection refused" } };
const noLeader = "a:1: reachable, but knows no ready leader";

it.each([
  { name: "the last reason", answers: [leaderless, leaderless, gone], told: "connection refused" },
  { name: "repeated timeouts only once", answers: [late, late, late], told: "timed out" },
  {
    name: "the reason before a timeout",
    answers: [leaderless, late, late],
    told: `${noLeader}, and then timed out`,
  },
  {
    name: "the reason before a timeout of the leader",
    answers: [leaderless, leaderless, namesOther, late],
    told: `${noLeader}, and then a:1: reports a leader, but timed out`,
  },
])("reports $name when leader discovery fails", async ({ answers, told }) => {
  const clock = new VirtualClock();
  const left = [...answers];
  const transport = { call: async () => left.shift() } as unknown as ClientTransport;
  const options = { transport, clock, random: { next: () => 0.5 }, timeoutMs: 500 };
  const ended = discoverCluster(["a:1"], options).catch((error: unknown) => error);
  await clock.advance(500);
  expect(await ended).toMatchObject({
    code: "CLUSTER_UNAVAILABLE",
    message: `found no ready leader within 500 ms: ${told}`,
  });
});

it("reports a reason once for all endpoints that failed alike", async () => {
  const clock = new VirtualClock();
  const call = async (address: string) => (address === "b:2" ? gone : leaderless);
  const transport = { call } as unknown as ClientTransport;
  const options = { transport, clock, random: { next: () => 0.5 }, timeoutMs: 1 };
  await expect(discoverCluster(["a:1", "b:2", "c:3"], options)).rejects.toThrow(
    "ms: a:1, c:3: reachable, but knows no ready leader; connection refused",
  );
});
