import { expect, it } from "vitest";
import { BackedUpStore } from "../testing/backed-up-store.ts";

/** Returns a member that has led, and now follows a leader that backs up elsewhere. */
async function formerLeader(): Promise<BackedUpStore> {
  const world = new BackedUpStore({ backupLagMs: 1_000 });
  world.isAlone = false;
  await world.after(0, 1);
  await world.backUp();
  world.leads = false;
  return world;
}

const problemOf = (world: BackedUpStore) => world.scheduler.report().conflict?.message;

it("reports a follower's target that lacks the leader's backups, once an upload is overdue", async () => {
  const world = await formerLeader();
  await world.after(0, 1);
  expect([await world.after(10_999), problemOf(world)]).toEqual(["", undefined]);
  expect(await world.after(1)).toBe("list");
  expect(problemOf(world)).toContain("lacks the writes after revision 1");
  await world.after(10_000);
  expect(world.lines.filter((line) => line.includes("lacks the writes"))).toHaveLength(1);
});

it("stops listing a target that has every write", async () => {
  const world = await formerLeader();
  await world.after(0);
  expect([await world.after(11_000), await world.after(3_600_000)]).toEqual(["list", ""]);
  expect(problemOf(world)).toBeUndefined();
});

it("withdraws the report when the writes arrive", async () => {
  const world = await formerLeader();
  await world.after(0, 1);
  await world.after(11_000);
  expect(problemOf(world)).toBeDefined();
  const leader = await world.copied();
  await leader.backUp();
  await world.after(10_000);
  expect(problemOf(world)).toBeUndefined();
});
