import { afterEach, beforeEach, describe, expect, it } from "vitest";
import type { SnapshotLabel } from "../../../raft/message.ts";
import type { SnapshotStore, SnapshotWriter } from "../../../raft/ports/snapshot-store.ts";
import type { OpenedStorage } from "../../../raft/ports/storage-engine.ts";
import type { LogStoreFixture } from "./contract-tools.ts";
import { openOptions } from "./log-session.ts";
import { contentIn, contentOf, createSnapshot, idAt } from "./snapshot-content.ts";

/**
 * Vitest suite for the `SnapshotStore` contract. Every storage with snapshots must pass it when set
 * to keep two.
 */
export function describeSnapshotStore(name: string, make: () => Promise<LogStoreFixture>): void {
  describe(`${name} as a snapshot store`, () => {
    let fixture: LogStoreFixture;
    let opened: OpenedStorage | undefined;

    beforeEach(async () => {
      fixture = await make();
      opened = undefined;
    });

    afterEach(async () => {
      await opened?.close();
      await fixture.dispose();
    });

    async function open(): Promise<SnapshotStore> {
      opened = await fixture.storage().open(openOptions());
      return opened.snapshots!;
    }

    async function restart(): Promise<SnapshotStore> {
      await opened?.close();
      return open();
    }

    const tools: SnapshotTools = {
      open,
      restart,
      fixture: () => fixture,
      forget: () => {
        opened = undefined;
      },
    };
    describeCreating(tools);
    describeReceiving(tools);
    describeRetention(tools);
  });
}

interface SnapshotTools {
  open(): Promise<SnapshotStore>;
  restart(): Promise<SnapshotStore>;
  fixture(): LogStoreFixture;
  /** Forgets a crashed storage, so that it is not closed. */
  forget(): void;
}

function describeCreating({ open, restart, fixture, forget }: SnapshotTools): void {
  it("starts with no snapshots", async () => {
    const store = await open();
    expect(store.newest).toBeUndefined();
    expect(store.retained).toEqual([]);
    await expect(store.open(idAt(1))).rejects.toMatchObject({ code: "INVALID_REQUEST" });
  });

  it("keeps a snapshot that was written in chunks, even across a restart", async () => {
    const store = await open();
    const content = contentOf(1, 700_000);
    const writer = await store.create(idAt(10, 3));
    for (let from = 0; from < content.length; from += 99_999) {
      await writer.write(content.subarray(from, from + 99_999));
      expect(writer.bytes).toBe(Math.min(content.length, from + 99_999));
    }
    expect(store.newest).toBeUndefined();
    const label = await writer.commit();
    expect(label).toMatchObject({ lastIncluded: idAt(10, 3), bytes: content.length });
    expect(label.checksum).toHaveLength(32);
    expect(store.newest).toEqual(label);
    const again = await restart();
    expect(again.retained).toEqual([label]);
    await expectContent(again, label, content);
  });

  it("keeps an empty snapshot", async () => {
    const store = await open();
    const label = await (await store.create(idAt(1))).commit();
    expect(label.bytes).toBe(0);
    await expectContent(await restart(), label, new Uint8Array(0));
  });

  it("reads any byte range, returning fewer bytes than requested only at the end of the file", async () => {
    const store = await open();
    const content = contentOf(2, 1000);
    const label = await createSnapshot(store, idAt(5), content);
    const file = await store.open(label.lastIncluded);
    expect(file.label).toEqual(label);
    expect(await file.read(0, 10)).toEqual(content.slice(0, 10));
    expect(await file.read(900, 500)).toEqual(content.slice(900));
    expect(await file.read(1000, 10)).toEqual(new Uint8Array(0));
    const sizes: number[] = [];
    for await (const piece of file.pieces(300)) sizes.push(piece.length);
    expect(sizes).toEqual([300, 300, 300, 100]);
    await file.close();
    await file.close();
    await expect(file.read(0, 1)).rejects.toMatchObject({ code: "CLOSED" });
  });

  it("leaves nothing behind when a locally created snapshot is aborted or suspended", async () => {
    const store = await open();
    for (const end of ["abort", "suspend"] as const) {
      const writer = await store.create(idAt(7));
      await writer.write(contentOf(3, 100));
      await writer[end]();
      await writer[end]();
      await expect(writer.write(contentOf(3, 1))).rejects.toMatchObject({
        code: "INVALID_REQUEST",
      });
      await expect(writer.commit()).rejects.toMatchObject({ code: "INVALID_REQUEST" });
    }
    expect(store.retained).toEqual([]);
    expect((await restart()).retained).toEqual([]);
  });

  it("keeps the existing snapshot when another is created at the same index, since it may be open", async () => {
    const store = await open();
    const first = await createSnapshot(store, idAt(5), contentOf(4, 100));
    const second = await createSnapshot(store, idAt(5), contentOf(5, 200));
    expect(second).toEqual(first);
    await expectContent(await restart(), first, contentOf(4, 100));
  });

  it("keeps complete snapshots and drops incomplete ones after a crash", async () => {
    const store = await open();
    const label = await createSnapshot(store, idAt(5), contentOf(6, 5000));
    const writer = await store.create(idAt(9));
    await writer.write(contentOf(7, 5000));
    const { crash } = fixture();
    if (crash === undefined) {
      await writer.abort();
      return;
    }
    crash();
    forget();
    const again = await open();
    expect(again.retained).toEqual([label]);
    await expectContent(again, label, contentOf(6, 5000));
  });

  it("rejects all calls after close", async () => {
    const store = await open();
    const label = await createSnapshot(store, idAt(5), contentOf(8, 10));
    await restart();
    await expect(store.create(idAt(6))).rejects.toMatchObject({ code: "CLOSED" });
    await expect(store.receive(label)).rejects.toMatchObject({ code: "CLOSED" });
    await expect(store.open(label.lastIncluded)).rejects.toMatchObject({ code: "CLOSED" });
  });
}

function describeReceiving({ open, restart, fixture, forget }: SnapshotTools): void {
  const content = contentOf(20, 100_000);
  let label: SnapshotLabel;

  /** Returns the label that a leader with this content would announce. */
  async function announced(store: SnapshotStore): Promise<SnapshotLabel> {
    const writer = await store.create(idAt(1));
    await writer.write(content);
    const { checksum, bytes } = await writer.commit();
    return { lastIncluded: idAt(50, 4), checksum, bytes };
  }

  async function begin(): Promise<{ store: SnapshotStore; writer: SnapshotWriter }> {
    const store = await open();
    label = await announced(store);
    const writer = await store.receive(label);
    expect(writer.bytes).toBe(0);
    return { store, writer };
  }

  it("publishes a received snapshot once all of it has arrived", async () => {
    const { store, writer } = await begin();
    await writer.write(content.subarray(0, 40_000));
    await writer.write(content.subarray(40_000));
    expect(await writer.commit()).toEqual(label);
    expect(store.newest).toEqual(label);
    await expectContent(await restart(), label, content);
  });

  it("resumes a suspended transfer, even across a restart", async () => {
    const { store, writer } = await begin();
    await writer.write(content.subarray(0, 40_000));
    await writer.suspend();
    await writer.suspend();
    const second = await store.receive(label);
    expect(second.bytes).toBe(40_000);
    await second.write(content.subarray(40_000, 60_000));
    const third = await (await restart()).receive(label);
    expect(third.bytes).toBe(60_000);
    await third.write(content.subarray(60_000));
    expect(await third.commit()).toEqual(label);
    await expectContent(await restart(), label, content);
  });

  it("resumes a transfer from its durable progress after a crash", async () => {
    const { store, writer } = await begin();
    await writer.write(content.subarray(0, 40_000));
    await writer.suspend();
    const second = await store.receive(label);
    await second.write(content.subarray(40_000, 60_000));
    const { crash } = fixture();
    if (crash === undefined) {
      await second.abort();
      return;
    }
    crash();
    forget();
    const again = await open();
    expect(again.newest?.lastIncluded).toEqual(idAt(1));
    const third = await again.receive(label);
    expect([0, 40_000, 60_000]).toContain(third.bytes);
    await third.write(content.subarray(third.bytes));
    expect(await third.commit()).toEqual(label);
    await expectContent(again, label, content);
  });

  it("restarts a transfer after an abort", async () => {
    const { store, writer } = await begin();
    await writer.write(content.subarray(0, 40_000));
    await writer.abort();
    await writer.abort();
    expect((await store.receive(label)).bytes).toBe(0);
  });

  it("discards a partial snapshot and invalidates its writer when a different snapshot arrives", async () => {
    const { store, writer } = await begin();
    await writer.write(content.subarray(0, 40_000));
    const other = { ...label, lastIncluded: idAt(60, 4) };
    expect((await store.receive(other)).bytes).toBe(0);
    await expect(writer.write(content)).rejects.toMatchObject({ code: "INVALID_REQUEST" });
    expect((await store.receive(label)).bytes).toBe(0);
  });

  it("lets only the newest writer continue a transfer", async () => {
    const { store, writer } = await begin();
    await writer.write(content.subarray(0, 40_000));
    const second = await store.receive(label);
    expect(second.bytes).toBe(40_000);
    await expect(writer.write(content.subarray(0, 1))).rejects.toMatchObject({
      code: "INVALID_REQUEST",
    });
    await second.write(content.subarray(40_000));
    expect(await second.commit()).toEqual(label);
  });

  it.each([
    { name: "a flipped byte", damage: (bytes: Uint8Array) => withByte(bytes, 70_000, 1) },
    { name: "a truncated transfer", damage: (bytes: Uint8Array) => bytes.subarray(0, 99_999) },
    { name: "nothing", damage: () => new Uint8Array(0) },
  ])("rejects damaged content and starts over: $name", async ({ damage }) => {
    const { store, writer } = await begin();
    await writer.write(damage(content));
    await expect(writer.commit()).rejects.toMatchObject({ code: "DATA_CORRUPTION" });
    expect(store.newest?.lastIncluded).toEqual(idAt(1));
    const again = await store.receive(label);
    expect(again.bytes).toBe(0);
    await again.write(content);
    expect(await again.commit()).toEqual(label);
  });

  it("rejects more bytes than were announced", async () => {
    const { writer } = await begin();
    await writer.write(content);
    await expect(writer.write(Uint8Array.of(1))).rejects.toMatchObject({
      code: "INVALID_REQUEST",
    });
    expect(await writer.commit()).toEqual(label);
  });
}

function describeRetention({ open, restart }: SnapshotTools): void {
  it("keeps the newest two snapshots, listed oldest first", async () => {
    const store = await open();
    for (const index of [10, 30, 20, 40])
      await createSnapshot(store, idAt(index), contentOf(index, 50));
    expect(store.retained.map((label) => label.lastIncluded.index)).toEqual([30, 40]);
    const again = await restart();
    expect(again.retained).toEqual(store.retained);
    await expect(again.open(idAt(10))).rejects.toMatchObject({ code: "INVALID_REQUEST" });
  });

  it("keeps an old snapshot while it is open", async () => {
    const store = await open();
    const label = await createSnapshot(store, idAt(10), contentOf(1, 500));
    const file = await store.open(label.lastIncluded);
    const second = await store.open(label.lastIncluded);
    for (const index of [20, 30, 40])
      await createSnapshot(store, idAt(index), contentOf(index, 50));
    expect(store.retained.map(({ lastIncluded }) => lastIncluded.index)).toEqual([10, 30, 40]);
    await second.close();
    expect(await file.read(0, 500)).toEqual(contentOf(1, 500));
    await file.close();
    expect(store.retained.map(({ lastIncluded }) => lastIncluded.index)).toEqual([30, 40]);
  });
}

/** Compares the whole content and verifies its checksum. */
async function expectContent(
  store: SnapshotStore,
  label: SnapshotLabel,
  content: Uint8Array,
): Promise<void> {
  const found = await contentIn(store, label.lastIncluded);
  // Compare to a boolean, because Vitest is slow on byte arrays.
  expect(Buffer.compare(found, content) === 0, `${found.length} of ${content.length} bytes`).toBe(
    true,
  );
}

function withByte(bytes: Uint8Array, at: number, change: number): Uint8Array {
  const copy = bytes.slice();
  copy[at]! ^= change;
  return copy;
}
