import { expect, it } from "vitest";
import { collectWarnings } from "../../../test/adapters/differential.ts";
import { follow, StoreBed } from "../../../test/coordination/bed/index.ts";
import { EngineError } from "../../base/errors.ts";
import { unstorageDriver } from "./index.ts";

/** A watcher that is cut off while another process writes. */
async function cutOffWatcher() {
  const bed = new StoreBed();
  const client = bed.client();
  const writer = unstorageDriver(bed.client());
  const [heard, warnings] = [[] as string[], collectWarnings()];
  const done = async <T>(promise: Promise<T>): Promise<T> => {
    const followed = follow(promise);
    await bed.clock.advanceUntil(() => followed.isSettled, 20_000);
    await bed.clock.advance(10);
    return await promise;
  };
  const set = (key: string) => done(writer.setItem(key, "v"));
  const stop = await done(unstorageDriver(client).watch((...event) => heard.push(event.join(" "))));
  for (const key of ["same", "gone"]) await set(key);
  heard.length = 0;
  client.cut();
  await done(writer.removeItem("gone"));
  for (const key of ["new", "\ud800"]) await set(key);
  const failWith = async (code: EngineError["code"]) => {
    client.breakWatches(new EngineError(code, "the watch has ended"));
    await bed.clock.advance(20_000);
    client.heal();
    await bed.clock.advance(20_000);
  };
  return { bed, client, heard, warnings, set, stop, failWith };
}

it("reports the updates that the history has lost, and then later changes", async () => {
  const { bed, client, heard, warnings, set, stop, failWith } = await cutOffWatcher();
  bed.compact(bed.machine.revision);
  await failWith("COMPACTED");
  await set("later");
  expect(heard).toEqual(["update new", "update \ud800", "update later"]);
  expect(warnings).toEqual([expect.stringContaining("removed")]);
  stop();
  await bed.clock.advance(10);
  expect(client.watches).toBe(0);
});

it.each(["RATE_LIMITED", "UNAUTHENTICATED"] as const)("misses nothing after %s", async (code) => {
  const { heard, set, failWith } = await cutOffWatcher();
  await failWith(code);
  await set("later");
  expect(heard).toEqual(["remove gone", "update new", "update \ud800", "update later"]);
});

it("opens no watch after it was stopped during the delay", async () => {
  const { bed, client, heard, stop } = await cutOffWatcher();
  client.breakWatches(new EngineError("COMPACTED", "the watch has ended"));
  await bed.clock.advance(1);
  stop();
  client.heal();
  await bed.clock.advance(20_000);
  expect([heard, client.watches]).toEqual([[], 0]);
});

it("warns of an error that a retry cannot fix", async () => {
  const { client, warnings, failWith } = await cutOffWatcher();
  await failWith("INVALID_REQUEST");
  expect([warnings, client.watches]).toEqual([[expect.stringContaining("no more changes")], 0]);
});
