import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import { BackedUpStore, wrote } from "../testing/backed-up-store.ts";
import { backUpAtExit } from "./back-up-at-exit.ts";

it("tries once for each change of each store, until its watch ends", async () => {
  const others = process.listeners("beforeExit");
  const ours = () => process.listeners("beforeExit").filter((one) => !others.includes(one));
  const [first, second] = [await wrote(new BackedUpStore()), await wrote(new BackedUpStore())];
  const ends = [first, second].map(({ scheduler }) => backUpAtExit(scheduler, 60_000));
  for (const end of ends) onTestFinished(end);
  const uploadsAtExit = async () => {
    for (const listener of ours()) listener(0);
    await nextTurn();
    return [first, second].map(({ target }) => target.calls.splice(0).includes("write"));
  };
  expect([await uploadsAtExit(), ours().length]).toEqual([[false, false], 1]);

  second.target.fault = "write";
  for (const store of [first, second]) store.put();
  expect(await uploadsAtExit()).toEqual([true, true]);
  expect(first.lines.join()).not.toContain("stopping");
  expect(second.lines.at(-1)).toContain("up to revision 2 may not be backed up (no write)");
  expect(await uploadsAtExit()).toEqual([false, false]);

  ends[0]!();
  for (const store of [first, second]) store.put();
  expect(await uploadsAtExit()).toEqual([false, true]);
  ends[1]!();
  expect(ours()).toEqual([]);
});
