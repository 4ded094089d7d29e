import { expect, it, vi } from "vitest";
import { fillStore, testEngine } from "../../../../test/jobs/engine-bed.ts";
import { EngineError } from "../../../base/errors.ts";

const lost = new EngineError("OUTCOME_UNKNOWN", "the response was lost");

async function sessionOnSmallStore() {
  const { client } = await testEngine({ storeBytesMax: 2_000_000 });
  const session = await client.openSession();
  return { client, session, send: client.carry.bind(client), carry: vi.spyOn(client, "carry") };
}

it("reports the success of a write whose second copy a full store refuses", async () => {
  const { client, session, send, carry } = await sessionOnSmallStore();
  carry.mockImplementationOnce(async (command) => {
    await send(command);
    await client.delete("key");
    await fillStore(client);
    throw lost;
  });
  expect(await session.compareAndSwap("key", undefined, "v")).toBe(true);
});

it("reports a refusal as certain, and keeps a late first copy from being applied", async () => {
  const { client, session, send, carry } = await sessionOnSmallStore();
  await fillStore(client);
  let late!: Uint8Array;
  carry.mockImplementationOnce((command) => {
    late = command.slice();
    return Promise.reject(lost);
  });
  const refused = { code: "DISK_FULL", outcome: "rejected" };
  await expect(session.put("key", "v")).rejects.toMatchObject(refused);
  await client.deleteRange({ prefix: "filler/" });
  await send(late);
  expect(await client.get("key")).toBeUndefined();
});

it("reports a value that is too large as refused, even after a lost response", async () => {
  const { session, carry } = await sessionOnSmallStore();
  carry.mockRejectedValueOnce(lost);
  const refused = { code: "INVALID_REQUEST", outcome: "rejected" };
  await expect(session.put("key", "v".repeat(1_100_000))).rejects.toMatchObject(refused);
});
