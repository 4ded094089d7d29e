import { beforeEach, describe, expect, it } from "vitest";
import { backendOver } from "../../../src/client/api/kv/backend.ts";
import { HostSession } from "../../../src/member/server/local/host-session.ts";
import { WriteQueue } from "../../../src/member/server/local/write-queue.ts";
import { encodePut } from "../../../src/wire/codec/put-command.ts";
import { Slab } from "../../../src/wire/codec/slab.ts";
import { type BedClient, follow, StoreBed } from "../../coordination/bed/index.ts";

let bed: StoreBed;
let client: BedClient;
let session: HostSession;
let writes: WriteQueue;
let lasting: number[];

beforeEach(() => {
  bed = new StoreBed();
  client = bed.client();
  lasting = [];
  session = new HostSession({
    client,
    clock: client.clock,
    isHost: () => false,
    acrossTakeover: (open) => open(),
    onLasting: ({ id }) => lasting.push(id),
  });
  writes = new WriteQueue({
    clock: client.clock,
    engine: { hosted: undefined, isClosed: false, exactlyOnce: true },
    socket: backendOver(client),
    session,
    timeoutMs: 5_000,
    pausedUntilMs: () => Number.NEGATIVE_INFINITY,
    caller: { blocks: 0 },
  });
});

/** Puts a key and lets three seconds pass. */
async function put() {
  const command = encodePut(new Slab(), Buffer.from("key"), Buffer.from("value"));
  const outcome = follow(writes.add(command, (result) => result, undefined));
  await bed.clock.advance(3_000);
  expect(outcome.value).toMatchObject({ succeeded: true });
}

describe("the session of a guest", () => {
  it("ends right after a process's first writes", async () => {
    await put();
    expect(client.calls).toEqual(["leaseGrant", "put", "leaseRevoke"]);
    expect(lasting).toEqual([]);
  });

  it("adds no writes for a process that writes now and then", async () => {
    await put();
    await put();
    client.calls.length = 0;
    for (let count = 0; count < 50; count++) await put();
    expect(client.calls).toEqual(Array(50).fill("put"));
    expect(lasting).toHaveLength(1);
  });

  it("ends after five minutes without a write", async () => {
    await put();
    await put();
    await bed.clock.advance(290_000);
    expect(bed.machine.leaseCount).toBe(1);
    await bed.clock.advance(10_000);
    expect(bed.machine.leaseCount).toBe(0);
  });

  it("ends when the engine closes", async () => {
    await put();
    await put();
    session.revoke();
    await bed.clock.advance(10);
    expect(bed.machine.leaseCount).toBe(0);
  });

  it("is replaced if it was revoked while idle, and the write is applied once", async () => {
    await put();
    await put();
    follow(bed.client().execute({ kind: "leaseRevoke", id: lasting[0]! }));
    await bed.clock.advance(10);
    await put();
    expect(bed.machine.revision).toBe(3);
  });
});
