import type { EngineClient } from "d-engine";
import { withLock } from "d-engine/coordination";
import type { LockRounds } from "./node-requests.js";

const warmUpRounds = 200;
const lockPrefix = "lock-";
const encoder = new TextEncoder();

/**
 * Alternates between an uncontended lock and unlock, and two puts. Both take two durable round
 * trips, so the difference is the lock's overhead.
 */
export async function lockRounds(client: EngineClient, rounds: number): Promise<LockRounds> {
  const lockMs: number[] = [];
  const putsMs: number[] = [];
  for (let round = -warmUpRounds; round < rounds; round++) {
    // Rotate through a few locks, as a real application would.
    const name = `${lockPrefix}${round & 7}`;
    const key = encoder.encode(name);
    const steps = [
      async () => {
        const ms = await timed(() => withLock(client, name, () => undefined));
        if (round >= 0) lockMs.push(ms);
      },
      async () => {
        const ms = await timed(async () => {
          await client.put(key, "");
          await client.put(key, "");
        });
        if (round >= 0) putsMs.push(ms);
      },
    ];
    if (round % 2 !== 0) steps.reverse();
    for (const step of steps) await step();
  }
  return { lockMs, putsMs };
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await work();
  return performance.now() - beganMs;
}
