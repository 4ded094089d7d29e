import { expect, it, onTestFinished } from "vitest";
import { EngineProxy } from "../engine-proxy.ts";
import type { HostElection } from "./host-election.ts";
import { HostSource } from "./host-source.ts";
import { HostStatus } from "./host-status.ts";

const leader = { leaderId: 2, term: 1 };

class Handle extends EngineProxy {
  static over = (status: HostStatus) => new Handle(status);
  close = async () => undefined;
}

/** Returns a handle whose host responds with `reported`, which the test may change. */
async function handleOf(reported: object) {
  const host = new HostSource();
  host.become(undefined, true);
  onTestFinished(() => host.end());
  const membership = { members: [1, 2], learners: [3], committedIndex: 1 };
  const engine = {
    control: async () => ({ identity: { nodeId: 3 }, leader, membership, ...reported }),
    leaderInfo: leader,
    leaderChanges: { subscribe: () => () => undefined },
  };
  const election = {
    host,
    engine,
    hostState: { kind: "present" },
    pausedUntilMs: () => 0,
    noteVoters: () => undefined,
  };
  return Handle.over(await HostStatus.open(election as unknown as HostElection, 1_000));
}

it("is not ready until the host's node can vote, although there is a leader", async () => {
  const reported = { awaitsVote: true };
  const handle = await handleOf(reported);
  await expect(handle.waitReady({ timeoutMs: 1 })).rejects.toThrow("did not become a voter");
  const ready = handle.waitReady();
  reported.awaitsVote = false;
  expect(await ready).toEqual(leader);
});

it("asks the host again instead of trusting an earlier status", async () => {
  const reported = {};
  const handle = await handleOf(reported);
  Object.assign(reported, { leader: undefined, waitsFor: "node 2 is unreachable" });
  expect(handle.leaderInfo).toEqual(leader);
  await expect(handle.waitReady({ timeoutMs: 1 })).rejects.toThrow("node 2 is unreachable");
});
