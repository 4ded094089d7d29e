import { expect, it } from "vitest";
import { DISK_HANG_MS, type HealthFacts, judgeHealth, LOOP_OWED_MS } from "./health.ts";

const leader: HealthFacts = {
  state: "running",
  role: "leader",
  awaitsVote: false,
  leaderId: 1,
  leaderReady: true,
  leaderSilentMs: 0,
  diskWaitMs: 0,
  hasRoom: true,
  loopOwedMs: 0,
};
const follower = { role: "follower", leaderReady: false } as const;

it.each<{ name: string; facts: Partial<HealthFacts>; health: string; reason?: string }>([
  { name: "a serving leader", facts: {}, health: "live ready primary" },
  {
    name: "a leader with an uncommitted noop",
    facts: { leaderReady: false },
    health: "live",
    reason: "the node is leader but cannot serve yet",
  },
  { name: "a follower", facts: follower, health: "live ready replica" },
  { name: "a learner", facts: { ...follower, role: "learner" }, health: "live ready replica" },
  {
    name: "a learner that the cluster needs as a voter",
    facts: { ...follower, role: "learner", awaitsVote: true },
    health: "live",
    reason: "the node is catching up and is not a voter yet",
  },
  {
    name: "a node without a leader",
    facts: { role: "candidate", leaderId: undefined, leaderReady: false },
    health: "live",
    reason: "the node has no leader",
  },
  {
    name: "a partitioned learner that still remembers its leader",
    facts: { ...follower, role: "learner", leaderSilentMs: 61_000 },
    health: "live",
    reason: "no contact with a leader for 61.0 s",
  },
  { name: "a slow disk", facts: { diskWaitMs: DISK_HANG_MS - 1 }, health: "live ready primary" },
  {
    name: "a hung disk",
    facts: { diskWaitMs: DISK_HANG_MS },
    health: "",
    reason: "a disk write has been stalled for 10.0 s",
  },
  {
    name: "a full disk",
    facts: { hasRoom: false },
    health: "live ready primary",
    reason: "the disk is full: the node rejects writes while it is leader",
  },
  {
    name: "a log waiting for disk space, which a restart would not fix",
    facts: { ...follower, hasRoom: false, diskWaitMs: DISK_HANG_MS },
    health: "live",
    reason: "the log has been waiting for disk space for 10.0 s",
  },
  {
    name: "an event loop that is mostly blocked",
    facts: { loopOwedMs: LOOP_OWED_MS + 1 },
    health: "live",
    reason: "the event loop was blocked for most of the last few seconds",
  },
  {
    name: "a failed node",
    facts: { state: "failed" },
    health: "",
    reason: "the node state is failed",
  },
])("reports $name as: $health", ({ facts, health, reason }) => {
  const { reasons, ...judged } = judgeHealth({ ...leader, ...facts });
  const words = Object.entries(judged).flatMap(([word, holds]) => (holds ? [word] : []));
  expect(words.join(" ")).toBe(health);
  expect(reasons[0]).toBe(reason);
  if (!judged.ready) expect(reasons).not.toEqual([]);
});
