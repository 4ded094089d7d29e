import { describe, expect, it } from "vitest";
import { Slab } from "../../../wire/codec/slab.ts";
import { encodeDelete } from "../../../wire/codec/write-command-encoder.ts";
import { put, utf8 } from "../driver/testing/commands.ts";
import { kv, putFor } from "../driver/testing/kv-commands.ts";
import { follow, resolved } from "../driver/testing/outcome.ts";
import { startLeader } from "../driver/testing/start-kv-node.ts";

describe("An idle node", () => {
  it("wakes up four times per second", async () => {
    const { clock, node } = await startLeader();
    await clock.advance(1_000);
    const { steps } = node.driver.metrics();
    await clock.advance(10_000);
    expect(node.driver.metrics().steps - steps).toBe(40);
  });

  it("still expires a key on time, then goes idle again", async () => {
    const { clock, node, store } = await startLeader();
    await clock.advance(1_000);
    const written = follow(node.write(putFor("k", "v", 333)));
    await clock.advance(1);
    expect(written().kind).toBe("resolved");
    await clock.advance(331);
    expect(store.get(utf8("k"))).toBeDefined();
    await clock.advance(15);
    expect(store.get(utf8("k"))).toBeUndefined();
    const { steps } = node.driver.metrics();
    await clock.advance(10_000);
    expect(node.driver.metrics().steps - steps).toBeLessThan(50);
  });

  it("frees the memory of compacted history without further writes", async () => {
    const { clock, node, store } = await startLeader();
    const slab = new Slab();
    const writes = Array.from({ length: 6_000 }, (_, at) =>
      node.write(at % 2 === 0 ? put("k", "v") : encodeDelete(slab, utf8("k"))),
    );
    await resolved(clock, Promise.all(writes));
    await resolved(clock, node.write(kv({ kind: "compact", revision: store.revision })));
    await clock.advance(100);
    expect(store.readSource.history.heldBytes).toBeLessThan(1_024 * 200);
  });

  it("times out a write on schedule when the disk never syncs", async () => {
    const { clock, node, storage } = await startLeader();
    await clock.advance(1_000);
    storage.automatic = false;
    const written = follow(node.write(put("k", "v"), { timeoutMs: 50 }));
    await clock.advance(65);
    expect(written()).toMatchObject({ kind: "rejected" });
  });
});
