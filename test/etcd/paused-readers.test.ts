import { expect, it } from "vitest";
import { KV, Maintenance } from "../../src/wire/proto/etcd.ts";
import { Bed } from "./bed.ts";

const everything = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

it.each([
  {
    name: "a snapshot",
    open: (bed: Bed) => bed.open(Maintenance.method.snapshot, () => undefined),
  },
  {
    name: "a streamed range",
    open: (bed: Bed) => bed.open(KV.method.rangeStream, () => undefined),
  },
])("$name holds its page files while its client pauses, and no longer", async ({ open }) => {
  const bed = await Bed.start();
  const { clock, store } = bed.running;
  for (const key of "abcd") {
    await bed.ask(KV.method.put, { key: Buffer.from(key), value: Buffer.alloc(300_000) });
  }
  const { pin } = store.paged.forest.space;
  const before = pin.holders;
  const unread: (() => void)[] = [];
  bed.unread = unread;
  const stream = open(bed);
  stream.send(everything);
  await clock.advanceUntil(() => unread.length > 0);
  expect(pin.holders).toBe(before + 1);
  stream.close();
  await clock.advanceUntil(() => pin.holders === before);
});
