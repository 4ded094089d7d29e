import { describe, expect, it } from "vitest";
import { named } from "../format/backup-name.ts";
import { framed, PieceWriter, unframed } from "../format/piece-format.ts";
import { BackedUpStore, wrote } from "../testing/backed-up-store.ts";
import { laterWrites } from "./later-writes.ts";

/** Returns a store with a full backup of revision 1, and a piece with revision 2. */
async function withPiece() {
  const store = await wrote(await wrote(new BackedUpStore()));
  const { files } = store.target;
  const piece = store.target.objects("piece")[0]!;
  const body = unframed(files.get(piece.name)!, piece.name, "");
  const put = (name: string, content: Uint8Array) =>
    files.set(name, Buffer.concat(framed(content, name)));
  return { store, files, piece, body, put };
}

describe("a piece with a valid checksum", () => {
  function withoutCommands(from: number, to: number, revision: number | undefined): Uint8Array {
    const writer = new PieceWriter(from, 64);
    writer.mark(to, 0, revision);
    return writer.finish();
  }

  it.each([
    { says: "must lead to revision 2", change: (_, at) => withoutCommands(at, at + 1, 2) },
    { says: "ends at entry", change: (_, at) => withoutCommands(at, at + 2, undefined) },
    { says: "cannot be read", change: (body) => body.subarray(0, -1) },
  ])("is not restored if it $says", async ({ says, change }) => {
    const { store, piece, body, put } = await withPiece();
    put(piece.name, change(body, piece.from.index));
    await expect(store.load()).rejects.toMatchObject({
      code: "DATA_CORRUPTION",
      message: expect.stringContaining(says),
    });
  });
});

describe("a restore", () => {
  it("fails if a piece is there but cannot be downloaded, even with skipDamaged", async () => {
    const { store, piece } = await withPiece();
    let reads = 0;
    store.target.onRead = async (name) => {
      if (name === piece.name) throw new Error(`read ${++reads} has failed`);
    };
    await expect(store.load({ skipDamaged: true })).rejects.toThrow("read 1 has failed");
  });

  it("gives up after ten listings whose piece is gone when it is read", async () => {
    const { store, files, piece, body, put } = await withPiece();
    let level = 0;
    store.target.onRead = async (name) => {
      if (!name.endsWith(".log")) return;
      files.delete(name);
      put(named(piece, { ...piece, level: ++level }).name, body);
    };
    await expect(store.load()).rejects.toThrow(/^no d-engine-.*\.9\.log$/);
  });

  it("fails if the older full backup is damaged too", async () => {
    const { store, files } = await withPiece();
    await store.backUp(true);
    for (const { name } of store.target.objects("backup")) files.get(name)![50]! ^= 1;
    await expect(store.load()).rejects.toMatchObject({ code: "DATA_CORRUPTION" });
    expect(store.lines.filter((line) => line.startsWith("skipping"))).toHaveLength(1);
  });

  it("does not go back to an older full backup because a download has failed", async () => {
    const { store } = await withPiece();
    await store.backUp(true);
    store.target.onRead = async (name) => {
      if (name.endsWith("-r2.0.snapshot")) throw new Error("no download");
    };
    await expect(store.load({ skipDamaged: true })).rejects.toThrow("no download");
  });

  it("with a key warns of a plain target, or refuses it on request", async () => {
    const { store } = await withPiece();
    store.start({ backupKey: "a secret of enough length" });
    expect((await store.load()).revision).toBe(2);
    expect(store.lines.at(-1)).toBe("a key is set, but the latest backup is not encrypted");
    await expect(store.load({ needsEncrypted: true })).rejects.toThrow("is not encrypted");
  });

  it("does not let a forged name use up the revisions", async () => {
    const { store, files, piece } = await withPiece();
    const forged = named({ ...piece, line: "other", revision: 2 ** 52 }, { kind: "backup" });
    files.set(forged.name, Buffer.of());
    expect((await store.load({ cluster: store.clusterId })).origin.highestRevision).toBe(2);
  });

  it("of one full backup reports the writes that follow it", async () => {
    const { store } = await withPiece();
    await store.backUp(true);
    const warnings = store.target
      .objects("backup")
      .map((one) => laterWrites(store.target.open(), one));
    expect(await Promise.all(warnings)).toEqual([
      expect.stringContaining("(revision 2) were NOT restored"),
      undefined,
    ]);
  });
});
