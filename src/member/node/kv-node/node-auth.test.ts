import { expect, it } from "vitest";
import { addUsers, authChange } from "../../../../test/server/auth-changes.ts";
import { put, utf8 } from "../driver/testing/commands.ts";
import { follow, resolved } from "../driver/testing/outcome.ts";
import { startLeader } from "../driver/testing/start-kv-node.ts";
import { ANONYMOUS, PROGRAM } from "./caller.ts";

it.each([
  { who: "the host", caller: undefined, change: "enable" },
  { who: "a guest", caller: PROGRAM, change: "enable" },
  { who: "the host", caller: undefined, change: "disable" },
] as const)("applies a write of $who that directly follows $change", async ({ caller, change }) => {
  const { clock, node, store } = await startLeader();
  await resolved(clock, addUsers(node.auth));
  const changing = node.auth.change(authChange(change));
  await resolved(clock, Promise.all([changing, node.write(put("k", "1"), { caller })]));
  expect(store.get(utf8("k"))).toEqual(utf8("1"));
});

it("rejects a write that was admitted before authentication was enabled but appended afterward", async () => {
  const { clock, node, store } = await startLeader();
  await resolved(clock, addUsers(node.auth));
  const enabling = node.auth.change(authChange("enable"));
  const write = follow(node.write(put("k", "1"), { caller: ANONYMOUS }));
  await resolved(clock, enabling);
  await clock.advanceUntil(() => write().kind !== "pending");
  expect(write()).toMatchObject({ kind: "rejected", outcome: "rejected" });
  expect(store.get(utf8("k"))).toBeUndefined();
});
