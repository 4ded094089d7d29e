// @group long
import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, it } from "vitest";
import type { LogIndex } from "../../base/ids.ts";
import { KvStateMachine } from "../../store/kv/kv-state-machine.ts";
import { runToCompletion } from "../../store/kv/parts.ts";
import type { KvCommand } from "../../wire/codec/kv-command.ts";
import { Slab } from "../../wire/codec/slab.ts";
import { appendStamp, encodeKvWrite } from "../../wire/codec/write-marks.ts";
import { readEtcdState } from "../import/etcd-state.ts";
import { planEtcdFile } from "./etcd-file.ts";
import { OrderOfWrites } from "./order-of-writes.ts";

setFlagsFromString("--expose-gc");
const collectGarbage: () => void = runInNewContext("gc");

interface HeldBytes {
  readonly heap: number;
  readonly buffers: number;
}

async function heldBytes(): Promise<HeldBytes> {
  // Garbage from an event-loop iteration stays reachable until that iteration ends.
  for (let count = 0; count < 3; count++) {
    await setImmediate();
    collectGarbage();
  }
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return { heap: heapUsed, buffers: arrayBuffers };
}

const slab = new Slab();

function apply(machine: KvStateMachine, command: KvCommand): void {
  const stamped = appendStamp(slab, encodeKvWrite(slab, command), 1_000);
  const { refusal } = machine.apply((machine.lastApplied + 1) as LogIndex, stamped);
  if (refusal !== undefined) throw new Error(refusal.message);
}

function put(key: string, ttlMs = 0, lease = 0) {
  return { kind: "put", key: Buffer.from(key), value: new Uint8Array(100), lease, ttlMs } as const;
}

/** Builds a store whose keys have a TTL, and were not written in key order. */
function scatteredStore(keys: number): KvStateMachine {
  const machine = new KvStateMachine();
  for (let at = 0; at < keys; at++) apply(machine, put(`${Math.imul(at, 0x9e3779b1)}`, 60_000));
  return machine;
}

/** Returns the most memory that is held at several points of writing a file. */
async function bytesToWrite(machine: KvStateMachine): Promise<HeldBytes> {
  const view = machine.view();
  const before = await heldBytes();
  const file = runToCompletion(planEtcdFile(view));
  const most = { heap: 0, buffers: 0 };
  let written = 0;
  // The leases take the last fifth of the file.
  const points = [0, 0.5, 0.95];
  for (const piece of file.pieces()) {
    written += piece.length;
    if (written < (points[0] ?? 2) * file.bytes) continue;
    points.shift();
    const { heap, buffers } = await heldBytes();
    most.heap = Math.max(most.heap, heap - before.heap);
    most.buffers = Math.max(most.buffers, buffers - before.buffers);
  }
  return most;
}

it("holds two bytes per key, and nothing per lease or page", async () => {
  const keys = 80_000;
  // The first file also leaves compiled code behind.
  await bytesToWrite(scatteredStore(5_000));
  const held = await bytesToWrite(scatteredStore(keys));
  expect(held.buffers).toBeLessThan(2 * keys + 100_000);
  expect(held.heap).toBeLessThan(500_000);
});

it.each([1, 2, 7, 50, 1_000])("orders keys by revision and key, in blocks of %i", (blockKeys) => {
  const machine = scatteredStore(200);
  for (let at = 100; at < 200; at++) apply(machine, put(`sorted/${at}`));
  const success = ["z", "-0", "5", "sorted/150", "1"].map((key) => put(key));
  apply(machine, { kind: "txn", compares: [], success, failure: [] });
  const view = machine.view();
  const expected: [string, number][] = [];
  view.walk((key, { modRevision }) => expected.push([key, modRevision]) > 0);
  expected.sort((a, b) => a[1] - b[1]);
  const order = runToCompletion(OrderOfWrites.plan(view, blockKeys));
  const found = Array.from(order.records(), ([key, { modRevision }]) => [key, modRevision]);
  expect(found).toEqual(expected);
});

it.each([
  { name: "far from", aliases: [-1n, 2n ** 62n, -(2n ** 63n), 2n ** 53n] },
  { name: "equal to", aliases: [2n ** 52n + 3n, 2n ** 52n, -5n, 2n ** 52n + 7n] },
])("gives each lease its own ID if aliases are $name the IDs of implicit leases", ({ aliases }) => {
  const machine = new KvStateMachine();
  apply(machine, { kind: "leaseGrant", id: 9, ttlMs: 9_000, session: false });
  apply(machine, put("native", 0, 9));
  for (const alias of aliases) {
    apply(machine, { kind: "leaseGrant", id: 0, alias, ttlMs: 7_000, session: false });
  }
  for (const seconds of [1, 2, 3]) apply(machine, put(`ttl/${seconds}`, seconds * 1_000));

  const file = Buffer.concat([...runToCompletion(planEtcdFile(machine.view())).pieces()]);
  const { records, leases } = readEtcdState({
    size: file.length,
    read: (at, length) => file.subarray(at, at + length),
  });
  const ttls = [...records].map(([key, { lease }]) => [
    key,
    leases.find(({ id }) => id === lease)?.ttlMs,
  ]);
  expect(Object.fromEntries(ttls)).toEqual({
    native: 9_000,
    "ttl/1": 1_000,
    "ttl/2": 2_000,
    "ttl/3": 3_000,
  });
  const aliased = leases.filter(({ ttlMs }) => ttlMs === 7_000).map(({ alias }) => alias);
  expect(new Set(aliased)).toEqual(new Set(aliases));
});
