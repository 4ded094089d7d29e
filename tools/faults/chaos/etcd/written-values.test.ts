import { expect, it } from "vitest";
import type { RecordedOperation } from "../clients/recorded-operation.ts";
import { WrittenValues } from "./written-values.ts";

const put = (value: string, more: Partial<RecordedOperation>): RecordedOperation => ({
  ...{ client: "c", op: "put", key: "k", value, call: 1, return: 2, status: "ok" },
  ...more,
});

it("finds writes that were applied twice, were applied despite being refused, or reported the wrong revision", () => {
  const written = new WrittenValues((value) => value.startsWith("own"));
  written.ended(put("own 1", { rev: 1 }));
  written.ended(put("own 2", { rev: 2 }));
  written.ended(put("own 3", { status: "fail", error: "no leader" }));
  written.ended(put("own 4", { status: "unknown" }));
  written.ended(put("own 5", { status: "fail" }));
  written.ended(put("own 6", { op: "cas", done: false }));
  const values = ["own 1", "another", "own 3", "own 4", "another", "own 2", "own 4"];
  const events = values.map((value, at) => {
    return { kind: "put", key: "k", value, revision: at + 1 } as const;
  });
  for (const watch of ["a", "b"]) written.seen({ kind: "batch", watch, revision: 7, events });
  expect(written.verdict().map((problem) => problem.slice(0, 30))).toEqual([
    "own 4 was written at revisions",
    "own 2 was acknowledged at revi",
    'own 3 was refused with "no lea',
  ]);
});
