import { expect, it } from "vitest";
import { VirtualClock } from "../../../node/src/driver/testing/virtual-clock.js";
import type { ClientTransport } from "../protocol/client-transport.js";
import { discoverCluster } from "./discovery.js";

const leaderless = { kind: "answered", result: { members: [], leaderId: undefined } };
const namesOther = {
  kind: "answered",
  result: { members: [{ id: 2, address: "b:2" }], leaderId: 2 },
};
const late = { kind: "failed", failure: { kind: "deadline", message: "too late" } };
const gone = { kind: "failed", failure: { kind: "unreachable", message: "nobody is there" } };
const noLeader = "a:1: answers, but does not know a leader that can serve";

it.each([
  { name: "the last reason", answers: [leaderless, leaderless, gone], told: "nobody is there" },
  { name: "a timeout once", answers: [late, late, late], told: "too late" },
  {
    name: "the reason before a timeout",
    answers: [leaderless, late, late],
    told: `${noLeader}, and then too late`,
  },
  {
    name: "the reason before a timeout of the leader",
    answers: [leaderless, leaderless, namesOther, late],
    told: `${noLeader}, and then a:1: names a leader, but too late`,
  },
])("reports $name when it finds no leader", async ({ answers, told }) => {
  const clock = new VirtualClock();
  const left = [...answers];
  const transport = { call: async () => left.shift() } as unknown as ClientTransport;
  const options = { transport, clock, random: { next: () => 0.5 }, timeoutMs: 500 };
  const ended = discoverCluster(["a:1"], options).catch((error: unknown) => error);
  await clock.advance(500);
  expect(await ended).toMatchObject({
    code: "CLUSTER_UNAVAILABLE",
    message: `found no leader that can serve within 500 ms: ${told}`,
  });
});
