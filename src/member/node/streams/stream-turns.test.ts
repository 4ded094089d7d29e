import { expect, it } from "vitest";
import { StreamTurns } from "./stream-turns.ts";

it("starts with a small amount of work and doubles it in each event-loop iteration", async () => {
  const turns: (() => void)[] = [];
  const work = new StreamTurns({ defer: (turn) => void turns.push(turn) });
  let done = 0;
  const part = (stepsMax: number): number => {
    done += stepsMax;
    if (done < 3_000) work.add(part);
    return stepsMax;
  };
  work.add(part);
  expect(done).toBe(0);
  await Promise.resolve();
  const seen = [done];
  for (let turn = turns.shift(); turn !== undefined; turn = turns.shift()) {
    turn();
    seen.push(done);
  }
  expect(seen).toEqual([200, 600, 1_400, 3_000, 3_000]);
});
