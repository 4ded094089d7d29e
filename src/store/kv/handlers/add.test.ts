import { describe, expect, it } from "vitest";
import { applyNext, bytes, machineWith, put, scanned } from "../../../../test/kv/commands.ts";
import type { AddCommand } from "../../../wire/codec/kv-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { appendStamp, encodeKvWrite } from "../../../wire/codec/write-marks.ts";

const slab = new Slab();
const max = Number.MAX_SAFE_INTEGER;

function add(given: Partial<AddCommand>): Uint8Array {
  const zero = { increase: 0, decrease: 0, ttlMs: 0, expiresAtMs: 0 };
  return encodeKvWrite(slab, { kind: "add", key: bytes("n"), ...zero, ...given });
}

describe("an addition", () => {
  it.each([
    { before: undefined, increase: 2, decrease: 5, after: "-3" },
    { before: "-3", increase: 3, decrease: 0, after: "0" },
    { before: `${max - 1}`, increase: 1, decrease: 0, after: `${max}` },
    { before: `${1 - max}`, increase: 0, decrease: 1, after: `${-max}` },
  ])("turns $before into $after", ({ before, after, ...amounts }) => {
    const machine = before === undefined ? machineWith() : machineWith(put("n", before));
    const detail = { results: [{ entries: [{ value: bytes(after) }] }] };
    expect(applyNext(machine, add(amounts))).toMatchObject({ succeeded: true, detail });
    expect(scanned(machine)).toEqual([`n=${after}`]);
  });

  it.each(["", "x", "01", "-0", "1.5", "1e3", " 1", `${max}`, `${-max}`, `${max + 1}`])(
    "changes nothing if the key holds %j",
    (before) => {
      const machine = machineWith(put("n", before));
      const outcome = applyNext(machine, add({ increase: 1, decrease: 1 }));
      expect(outcome).toMatchObject({ succeeded: false, revision: 1 });
      expect(scanned(machine)).toEqual([`n=${before}`]);
    },
  );

  it("sets a TTL only if it creates the key", () => {
    const at = (stampMs: number) => appendStamp(slab, add({ increase: 1, ttlMs: 300 }), stampMs);
    const machine = machineWith(at(1_000), at(1_200), add({ increase: 1 }));
    expect([scanned(machine), machine.nextDeadlineMs]).toEqual([["n=3"], 1_300]);
  });
});
