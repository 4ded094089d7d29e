/** Programs and tests that a user of the package might write. */

export const roundsOfEach = 10;

/** Increments a shared counter under a lock. Runs in any number of processes. */
export const counting = `
import { SharedEngine } from "d-engine";
import { withLock } from "d-engine/coordination";

const engine = await SharedEngine.start("./data");
const client = engine.client();
// On a busy machine, a takeover can outlast the default timeout.
const patience = { timeoutMs: 60_000 };
for (let round = 0; round < ${roundsOfEach}; round++) {
  await withLock(client, "count", async () => {
    const count = Number((await client.getString("count", patience)) ?? 0);
    await client.put("count", String(count + 1), patience);
  });
}
await engine.close();
`;

export const requiring = (body: string): string => `
const engine = require("d-engine");
const { withLock } = require("d-engine/coordination");
${body}`;

export const lockTest = `test("locks", async () => {
  const shared = await engine.SharedEngine.start("./tested");
  await withLock(shared.client(), "a", async () => undefined);
  await shared.close();
}, 60_000);`;

/** `timers` names the object that controls fake timers. Without help, a job would wait 10 s. */
export const delayTests = (timers: string): string => `
  const day = 86_400_000;
  const moves = {
    skipTime: (memory) => memory.skipTime(day),
    advanceTimersByTime: () => ${timers}.advanceTimersByTime(day),
    advanceTimersByTimeAsync: () => ${timers}.advanceTimersByTimeAsync(day),
    setSystemTime: () => ${timers}.setSystemTime(Date.now() + day),
  };
  for (const [name, move] of Object.entries(moves)) for (const isEarly of [true, false]) {
    test(name + (isEarly ? ", faked before the start" : ", faked after the add"), async () => {
      ${timers}.useRealTimers();
      if (isEarly) ${timers}.useFakeTimers();
      const memory = await engine.EmbeddedEngine.startInMemory();
      const reminders = queue(memory.client(), "reminders");
      reminders.work(() => "sent");
      const { id } = await reminders.add("ann", { delayMs: day });
      await memory.skipTime(0);
      if (!isEarly) ${timers}.useFakeTimers();
      await move(memory);
      await reminders.result(id, { timeoutMs: 5_000 });
      await memory.close();
    }, 60_000);
  }`;
