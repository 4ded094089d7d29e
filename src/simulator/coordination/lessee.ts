import { EngineError } from "../../base/errors.ts";
import type { Lease } from "../../client/api/kv/lease.ts";
import type { SeenExpiringKey } from "./observations.ts";
import { PROGRAM_PREFIX, type Program } from "./program.ts";

/** Creates expiring keys, using TTL puts and leases that are kept alive for a while. */
export async function runLessee(program: Program): Promise<void> {
  const { stopped, random } = program;
  while (!stopped.aborted) {
    await program.think();
    if (stopped.aborted) return;
    if (random.chance(0.5)) await putWithTtl(program);
    else await holdLease(program);
  }
}

async function putWithTtl(program: Program): Promise<void> {
  const { client, seen } = program;
  const life = begun(program);
  const { attempt: value, ttlMs } = life;
  const key = ownKey(program);
  // This sometimes overwrites a key that already has a TTL.
  const ended = await program.call(() => client.put(key, value, { ttlMs }));
  if (ended.status !== "ok") return;
  seen.acknowledge(ended.value.revision);
  if (program.random.chance(0.3)) await changeValue(program, key, life);
}

/** Changes a key's value while keeping its deadline. */
async function changeValue(program: Program, key: string, life: SeenExpiringKey): Promise<void> {
  const { client, seen } = program;
  const next = { ...life, attempt: program.attempt() };
  seen.lives.push(next);
  const txn = client
    .txn()
    .if({ key, value: life.attempt })
    .then({ kind: "put", key, value: next.attempt, keepLease: true });
  const ended = await program.call(() => txn.commit());
  if (ended.status === "ok") seen.acknowledge(ended.value.revision);
}

async function holdLease(program: Program): Promise<void> {
  const { client, random, seen, stopped, cluster } = program;
  const life = begun(program);
  const granted = await program.call(() => client.grantLease(life.ttlMs));
  if (granted.status !== "ok") return;
  const lease: Lease = granted.value;
  const { attempt: value } = life;
  const put = await program.call(() => client.put(ownKey(program), value, { lease }));
  if (put.status === "ok") seen.acknowledge(put.value.revision);
  const untilMs = program.nowMs + random.uniform(0, 3 * life.ttlMs);
  while (program.nowMs < untilMs && lease.isHeld && !stopped.aborted) {
    life.heldMs = program.nowMs;
    await cluster.world.sleep(life.ttlMs / 8);
  }
  if (lease.isHeld && random.chance(0.3)) {
    life.isRevoked = true;
    await program.call(() => lease.revoke());
  } else {
    lease.end(new EngineError("CLOSED", "the program released the lease"));
  }
}

function begun(program: Program): SeenExpiringKey {
  const [shortest, longest] = program.cluster.plan.coordination!.ttlMs;
  const life = {
    attempt: program.attempt(),
    ttlMs: program.random.between(shortest, longest),
    callMs: program.nowMs,
    heldMs: 0,
    isRevoked: false,
  };
  program.seen.lives.push(life);
  return life;
}

function ownKey(program: Program): string {
  return `${PROGRAM_PREFIX}${program.name}/${program.random.between(1, 2)}`;
}
