import { expect, it } from "vitest";
import type { LogIndex } from "../../../base/ids.ts";
import { newLentMemory } from "../../../wire/codec/lent-commands.ts";
import { commandEntries, entryOf } from "../testing/log-session.ts";
import { SimulatedStorage } from "../testing/simulated-storage.ts";

it("reads all batches with one disk read, which starts synchronously", async () => {
  const reads: string[] = [];
  const storage = new SimulatedStorage(
    1,
    {},
    {
      schedule: ({ kind, path }, run) => {
        if (kind === "read") reads.push(path);
        queueMicrotask(run);
      },
    },
  );
  const session = await storage.open();
  await session.persist({ entries: commandEntries(1, 4) });
  // Read once, so that the next read is only partly cached.
  await session.opened.log.read(1 as LogIndex, 4 as LogIndex, 1024 * 1024);
  await session.persist({ entries: commandEntries(4, 7) });
  await session.persist({ entries: commandEntries(7, 10) });
  reads.length = 0;
  const entries = session.opened.log.read(1 as LogIndex, 10 as LogIndex, 1024 * 1024);
  expect(reads).toHaveLength(1);
  expect((await entries).map((entry) => entry.index)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9]);
  expect(reads).toHaveLength(1);
  await session.opened.close();
});

it("needs no lent memory once its entry is durable, even for a read that began earlier", async () => {
  const session = await new SimulatedStorage(1).open();
  const lender = { lend: () => undefined, giveBack: () => undefined };
  const command = new Uint8Array(newLentMemory(100, lender)).fill(7);
  const expected = [entryOf(1, 1, { kind: "command", command: command.slice() })];
  const durable = session.persist({ entries: [entryOf(1, 1, { kind: "command", command })] });
  const read = () => session.opened.log.read(1 as LogIndex, 2 as LogIndex, 1_000);
  const early = await read();
  await durable;
  command.fill(0);
  expect([early, await read()]).toEqual([expected, expected]);
  await session.opened.close();
});
