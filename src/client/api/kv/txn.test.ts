import { setImmediate as nextIteration } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, it } from "vitest";
import { Txn } from "./txn.ts";

setFlagsFromString("--expose-gc");
const gc = runInNewContext("gc") as () => void;

it("neither copies a value's array, nor keeps its command while it waits for the result", async () => {
  const value = new Uint8Array(5_000);
  const result = Promise.withResolvers<unknown>();
  let sent: WeakRef<object> | undefined;
  const execute = (command: { success: { value: Uint8Array }[] }) => {
    expect(command.success[0]!.value).toBe(value);
    sent = new WeakRef(command);
    return result.promise;
  };
  const committed = new Txn({ execute } as never).then({ kind: "put", key: "k", value }).commit();
  // A new `WeakRef` keeps its target until the current task ends.
  await nextIteration();
  gc();
  expect(sent!.deref()).toBeUndefined();
  result.resolve({ revision: 1, detail: { kind: "txn", succeeded: true, results: [] } });
  await committed;
});
