import { describe, expect, it } from "vitest";
import { applyNext, bytes, del, put, text } from "../../../../test/kv/commands.ts";
import { PagedMachine } from "../../../../test/kv/paged-machine.ts";
import type { TxnOperation } from "../../../wire/codec/kv-command.ts";
import { newLentMemory } from "../../../wire/codec/lent-commands.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../../wire/codec/write-marks.ts";
import { KvStateMachine } from "../kv-state-machine.ts";
import { recordValue } from "../records/record.ts";
import { ValueBlocks } from "./value-blocks.ts";

const filled = (count: number) => new Uint8Array(count).fill(1);
const addBlocks = (blocks: ValueBlocks, count: number) =>
  Array.from({ length: 8 * count }, () => blocks.add(filled(10)));

describe("ValueBlocks", () => {
  it("reuses a block once all of its values have been released, and no sooner", () => {
    const blocks = new ValueBlocks(80, 800);
    const [last, ...others] = addBlocks(blocks, 2);
    const { buffer } = last!.bytes!;
    blocks.release(others.slice(0, 7));
    expect(addBlocks(blocks, 1)[0]!.bytes!.buffer).not.toBe(buffer);
    blocks.release([last!]);
    expect(addBlocks(blocks, 1)[0]!.bytes!.buffer).toBe(buffer);
  });

  it("never lists the block that it is filling as free", () => {
    const blocks = new ValueBlocks(80, 800);
    blocks.release([blocks.add(filled(10))]);
    const buffers = addBlocks(blocks, 2).map((value) => value.bytes!.buffer);
    expect(new Set(buffers).size).toBe(2);
  });

  it("keeps no more free blocks than its limit", () => {
    const blocks = new ValueBlocks(80, 240);
    blocks.release(addBlocks(blocks, 6));
    expect(blocks.freeBlocks).toBe(3);
  });

  it("drops the blocks that many checkpoints in a row did not need", () => {
    const blocks = new ValueBlocks(80, 800);
    blocks.release(addBlocks(blocks, 9));
    for (let round = 0; round < 16; round++) blocks.release(addBlocks(blocks, 3));
    expect(blocks.freeBlocks).toBe(2);
  });
});

const sizes = { pageBytes: 512, inlineBytesMax: 64, cacheBytes: 8_192 };
const large = (label: string) => label.padEnd(300, ".");

/** Writes enough values and checkpoints to reuse every free block. */
function churn(paged: PagedMachine): void {
  for (const count of [20, 100]) {
    for (let at = 0; at < count; at++)
      applyNext(paged.machine, put(`other/${at}`, "x".repeat(300)));
    paged.checkpoint();
  }
}

describe("a large value that waits for its checkpoint", () => {
  it("is copied once for all its readers, and outlasts the reuse of its block", () => {
    const paged = new PagedMachine(sizes);
    applyNext(paged.machine, put("k", large("first")));
    for (const key of ["read", "unread"]) applyNext(paged.machine, put(key, large("first")));
    const value = paged.machine.get(bytes("k"))!;
    expect(paged.machine.get(bytes("k"))).toBe(value);
    const [read, unread] = ["read", "unread"].map((key) => paged.store.records.get(key)!);
    const ofRecord = recordValue(read!);
    churn(paged);
    expect([value, ofRecord, recordValue(unread!)].map(text)).toEqual(
      Array(3).fill(large("first")),
    );
  });

  it("stays readable in a view, even if no checkpoint ever stores it", () => {
    const paged = new PagedMachine(sizes);
    applyNext(paged.machine, put("k", large("first")));
    const view = paged.machine.view();
    applyNext(paged.machine, del("k"));
    applyNext(paged.machine, put("later", ""));
    const { revision } = paged.machine;
    applyNext(paged.machine, encodeKvWrite(new Slab(), { kind: "compact", revision }));
    churn(paged);
    expect([...paged.disk.files.values()].some((file) => file.includes("first"))).toBe(false);
    expect(text(view.get(bytes("k"))!)).toBe(large("first"));
  });

  it("survives a checkpoint that fails after writing it", () => {
    const paged = new PagedMachine(sizes);
    applyNext(paged.machine, put("k", large("first")));
    paged.advance();
    paged.advance();
    paged.abort();
    churn(paged);
    paged.restart();
    expect(text(paged.machine.get(bytes("k"))!)).toBe(large("first"));
  });

  it("leaves a free block, which an idle store gives up", () => {
    const paged = new PagedMachine(sizes);
    churn(paged);
    const { blocks } = paged.machine.paged.pager;
    paged.machine.paged.tick();
    expect(blocks.freeBlocks).toBeGreaterThan(0);
    paged.machine.paged.tick();
    expect(blocks.freeBlocks).toBe(0);
  });
});

describe.each([
  { name: "on disk", open: () => new PagedMachine(sizes).machine },
  { name: "in memory", open: () => new KvStateMachine() },
])("a store $name", ({ open }) => {
  it.each([
    { name: "one value that fills it", count: 1, length: 200_000 },
    { name: "large values", count: 20, length: 400 },
    { name: "values that are applied in parts", count: 300, length: 20 },
  ])("keeps nothing of a lent transaction with $name", ({ count, length }) => {
    const success = Array.from({ length: count }, (_, at): TxnOperation => {
      const value = bytes(`${at}`.padEnd(length, "."));
      return { kind: "put", key: bytes(`k${at}`), value, ttlMs: 0 };
    });
    const txn = { kind: "txn", compares: [], success, failure: [] } as const;
    const lender = { lend: () => undefined, giveBack: () => undefined };
    const take = (size: number) => new Uint8Array(newLentMemory(size, lender)).fill(0xff);
    const [machine, twin, command] = [open(), open(), encodeKvWrite({ take }, txn)];
    applyNext(machine, command);
    applyNext(twin, encodeKvWrite(new Slab(), txn));
    command.fill(0xff);
    const [state, expected] = [machine, twin].map((one) =>
      Buffer.concat(
        one
          .snapshot()
          .next(2 ** 30)
          .flatMap(({ key, value }) => [key, value]),
      ),
    );
    expect(state!.length).toBeGreaterThan(count * length);
    expect(state!.equals(expected!)).toBe(true);
  });
});
