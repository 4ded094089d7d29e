import { expect, it } from "vitest";
import { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { BackedUpStore } from "../../backup/testing/backed-up-store.ts";
import { BackupTap } from "./backup-tap.ts";

const mebibytes = (count: number) => count * 2 ** 20;

it.each([
  { snapshot: 1, free: 10_000, held: 256 },
  { snapshot: 900, free: 10_000, held: 900 },
  { snapshot: 900, free: 300, held: 100 },
])("holds $held MiB of log for a store of $snapshot MiB with $free MiB free", (sizes) => {
  const diskSpace = { read: () => ({ freeBytes: mebibytes(sizes.free), sizeBytes: 0 }) };
  const tap = new BackupTap(new KvStateMachine(), diskSpace, true);
  expect(tap.hold()).toEqual({ index: 0, bytesMax: Number.POSITIVE_INFINITY });
  tap.attach({
    backups: new BackedUpStore().scheduler,
    snapshotBytes: () => mebibytes(sizes.snapshot),
    logBytes: () => mebibytes(100),
  });
  expect(tap.hold()).toEqual({ index: 0, bytesMax: mebibytes(sizes.held) });
});
