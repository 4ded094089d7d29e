import type { NodeId } from "../../../src/base/ids.ts";
import type { InputEvent } from "../../../src/raft/effects.ts";
import { bytesOf } from "../support/messages.ts";
import { changeMembers } from "./membership.ts";
import type { RandomWorld } from "./random-world.ts";
import type { SimulatedProcess } from "./simulated-process.ts";

/** Schedules random client requests and faults until the world is healed. */
export function scheduleFaults(world: RandomWorld): void {
  const { everyMs } = world.profile;
  const actions: Record<keyof typeof everyMs, () => void> = {
    crash: () => crash(world),
    partition: () => partition(world),
    pause: () => pause(world),
    transfer: () => transfer(world),
    propose: () => atRandomNode(world, (process) => propose(world, process)),
    read: () => atRandomNode(world, (process) => read(world, process)),
    unreachable: () => inputAtRandomNode(world, { kind: "unreachable", peer: anyId(world) }),
    clockJump: () => inputAtRandomNode(world, { kind: "clockJump" }),
    snapshot: () => atRandomNode(world, (process) => world.courierOf(process).takeSnapshot()),
    membership: () => atRandomNode(world, (process) => changeMembers(world, process)),
  };
  for (const [name, action] of Object.entries(actions)) {
    repeat(world, everyMs[name as keyof typeof everyMs], action);
  }
}

export function propose(world: RandomWorld, process: SimulatedProcess): void {
  const requestId = world.request(process);
  const commands = Array.from({ length: world.prng.int(1, 3) }, (_, offset) =>
    bytesOf(`${requestId}.${offset}`),
  );
  process.step({ kind: "propose", requestId, commands });
}

function read(world: RandomWorld, process: SimulatedProcess): void {
  process.step({ kind: "read", requestId: world.request(process) });
}

function transfer(world: RandomWorld): void {
  const target = anyId(world);
  atRandomNode(world, (process) => {
    process.step({ kind: "transfer", requestId: world.request(process), target });
  });
}

function crash(world: RandomWorld): void {
  const leader = world.processes.find((process) => process.isLeader);
  const any = world.prng.pick(world.processes);
  const process = leader !== undefined && world.prng.chance(0.3) ? leader : any;
  if (!process.running) return;
  world.counters.crashes++;
  process.crash(world.prng.int(0, process.member.disk.pendingCount));
  world.queue.after(world.prng.next() * 3 * world.electionTimeoutMs, () => {
    if (!process.running) world.start(process);
  });
}

function pause(world: RandomWorld): void {
  const durationMs = world.prng.next() * 4 * world.electionTimeoutMs;
  world.prng.pick(world.processes).pausedUntilMs = world.queue.nowMs + durationMs;
}

/**
 * Picks links to cut together: around a group, around the leader, between one pair, or in one
 * direction.
 */
function linksToCut(world: RandomWorld): readonly string[] {
  const { prng } = world;
  const ids = world.processes.map((process) => process.member.id);
  const between = (chosen: (a: NodeId, b: NodeId) => boolean) =>
    ids.flatMap((a) => ids.filter((b) => chosen(a, b)).map((b) => `${a}>${b}`));
  const leader = world.processes.find((process) => process.isLeader)?.member.id ?? prng.pick(ids);
  const other = prng.pick(ids);
  const group = new Set(ids.filter(() => prng.chance(0.5)));
  switch (prng.int(1, 5)) {
    case 1:
      return between((a, b) => group.has(a) !== group.has(b));
    case 2:
      return between((a, b) => (a === leader) !== (b === leader));
    case 3:
    case 4:
      return [`${leader}>${other}`, `${other}>${leader}`];
    default:
      return between(() => prng.chance(0.3));
  }
}

function partition(world: RandomWorld): void {
  const cut = linksToCut(world);
  for (const link of cut) world.cut.add(link);
  world.queue.after(world.prng.next() * 6 * world.electionTimeoutMs, () => {
    for (const link of cut) world.cut.delete(link);
  });
}

function repeat(world: RandomWorld, everyMs: number, action: () => void): void {
  if (everyMs === Number.POSITIVE_INFINITY) return;
  world.queue.after(world.prng.next() * 2 * everyMs, () => {
    if (world.healed) return;
    action();
    repeat(world, everyMs, action);
  });
}

/** Runs an action on a random node, preferring leaders because other nodes refuse most requests. */
function atRandomNode(world: RandomWorld, action: (process: SimulatedProcess) => void): void {
  const running = world.processes.filter((process) => process.running);
  if (running.length === 0) return;
  const leaders = running.filter((process) => process.isLeader);
  const preferred = leaders.length > 0 && world.prng.chance(0.7) ? leaders : running;
  const process = world.prng.pick(preferred);
  process.whenAwake(process.run, () => action(process));
}

function inputAtRandomNode(world: RandomWorld, event: InputEvent): void {
  atRandomNode(world, (process) => process.step(event));
}

function anyId(world: RandomWorld): NodeId {
  return world.prng.pick(world.processes).member.id;
}
