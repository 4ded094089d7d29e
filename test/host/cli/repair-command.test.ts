// @group processes
import {
  chownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { isEngineError } from "../../../src/base/errors.ts";
import { runCli } from "../../../src/cli/run-cli.ts";
import { EmbeddedEngine } from "../../../src/host/embedded-engine.ts";
import { inspectSnapshot } from "../../../src/member/backup/format/inspect-snapshot.ts";
import type { RepairReport } from "../../../src/member/server/repair/repair-report.ts";
import { capture } from "../captured-io.ts";

const tuning = { segmentBytes: 4 << 20 };
const startedMicros = Date.now() * 1_000;
const fromClock = expect.toSatisfy((revision: number) => revision > startedMicros);
let folder: string;
let dataDir: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "cli-repair-"));
  dataDir = join(folder, "data");
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

/** The output of `d-engine repair --json`. */
type Printed = RepairReport & { readonly keptIn: string | null };

/** Puts `k1` to `kN` in separate batches, optionally taking a snapshot after one of them. */
async function fill(keys: number, snapshotAfter?: number): Promise<void> {
  await using engine = await EmbeddedEngine.start({ ...tuning, dataDir });
  await engine.waitReady({ timeoutMs: 5_000 });
  for (let i = 1; i <= keys; i++) {
    await engine.client().put(`k${i}`, `v${i}`);
    if (i === snapshotAfter) await engine.admin.saveSnapshot();
  }
}

/** Inverts one byte to simulate bit rot. */
function flip(path: string, offset: number): void {
  const bytes = readFileSync(path);
  bytes[offset]! ^= 0xff;
  writeFileSync(path, bytes);
}

const segment = (): string => join(dataDir, "log", `${"1".padStart(16, "0")}.log`);

/** Returns the offset of the batch that contains `text`. */
function batchWith(text: string): number {
  const at = readFileSync(segment()).indexOf(text);
  expect(at).toBeGreaterThan(0);
  return at - (at % 512);
}

async function refusal(): Promise<string> {
  const error = await EmbeddedEngine.start({ ...tuning, dataDir }).then(
    () => undefined,
    (caught: unknown) => caught,
  );
  if (!isEngineError(error, "DATA_CORRUPTION"))
    throw error ?? new Error("expected the start to fail");
  return error.message;
}

async function repair(...args: readonly string[]) {
  const { io, result } = capture();
  const code = await runCli(["repair", "--data-dir", dataDir, ...args], io);
  const { out, err } = result();
  return { code, out, err };
}

async function report(...args: readonly string[]): Promise<Printed> {
  const { out, err } = await repair("--json", ...args);
  // A busy machine is slow enough for lines of progress.
  expect(err.replace(/.* after \d+ s\n?/g, "")).toBe("");
  return JSON.parse(out);
}

/** Restarts the node and returns its key count and revision. */
async function held(): Promise<{ readonly keys: number; readonly revision: number }> {
  await using engine = await EmbeddedEngine.start({ ...tuning, dataDir });
  await engine.waitReady({ timeoutMs: 5_000 });
  const { entries, revision } = await engine.client().scanPrefix("k");
  return { keys: entries.length, revision };
}

describe("d-engine repair", () => {
  it.each([
    { name: "a middle record", key: 20, left: 19 },
    { name: "the last sealed record", key: 40, left: 39 },
  ])("rolls back to before the damage in $name if data loss is accepted", async ({ key, left }) => {
    await fill(40);
    // On a busy machine, the engine takes a checkpoint when it closes.
    rmSync(join(dataDir, "pages"), { recursive: true, force: true });
    const offset = batchWith(`v${key}`);
    flip(segment(), offset + 100);
    expect(await refusal()).toContain(`${segment()} is damaged at byte ${offset}:`);
    const found = await report();
    expect(found).toMatchObject({
      remedy: "goBack",
      damages: [{ file: segment(), offset }],
      state: { keys: left, revision: left },
      lost: { from: found.state!.last.index + 1 },
    });
    const refused = await repair("--apply");
    expect(refused).toMatchObject({ code: 1, err: expect.stringContaining("was not changed") });
    expect(await refusal()).toContain(`at byte ${offset}:`);
    const { keptIn } = await report("--apply", "--accept-data-loss");
    expect(readdirSync(join(dataDir, keptIn!)).sort()).toEqual(["identity.json", "log"]);
    // Lost revisions and fencing tokens must never be reused (rule: restore-as-new-cluster).
    expect(await held()).toEqual({ keys: left, revision: fromClock });
    expect(await repair("--apply")).toMatchObject({
      code: 0,
      out: expect.stringContaining("nothing is damaged"),
    });
  });

  it("loses nothing if a snapshot or other entries cover the damage", async () => {
    await fill(40, 30);
    const identity = readFileSync(join(dataDir, "identity.json"));
    flip(segment(), 20); // the segment header, which holds the term and vote
    flip(segment(), batchWith("v7") + 100);
    expect(await refusal()).toContain(`${segment()} is damaged at byte 0:`);
    const examined = await repair();
    expect(examined).toMatchObject({ code: 3, err: "" });
    expect(examined.out).toMatch(/damaged {4}log\/0+1\.log at byte 0: /);
    expect(examined.out).toMatch(/left {7}40 keys at revision 40, up to entry/);
    expect(examined.out).toMatch(
      /Nothing is lost: .*\n {2}d-engine repair --data-dir \S+ --apply\n$/,
    );
    expect(await repair("--apply")).toMatchObject({ code: 0, err: "" });
    expect(await held()).toEqual({ keys: 40, revision: 40 });
    expect(readFileSync(join(dataDir, "identity.json"))).toEqual(identity);
  });

  it("discards a damaged snapshot if the log still has all of its entries", async () => {
    await fill(40, 30);
    // Without a checkpoint, a start loads the snapshot.
    rmSync(join(dataDir, "pages"), { recursive: true });
    const snapshots = join(dataDir, "snapshots");
    const file = readdirSync(snapshots).find((name) => name.endsWith(".pb"))!;
    flip(join(snapshots, file), 200);
    expect(await refusal()).toContain(`${join(snapshots, file)} is damaged:`);
    expect(await report("--apply")).toMatchObject({
      remedy: "mend",
      damages: [{ file: join(snapshots, file), offset: null }],
      lost: null,
    });
    expect(readdirSync(snapshots)).toEqual([]);
    expect(await held()).toEqual({ keys: 40, revision: 40 });
  });

  it("discards a damaged checkpoint if the log still has all of its entries", async () => {
    await fill(40, 30);
    const root = readdirSync(join(dataDir, "pages")).find((name) => name.endsWith(".root"))!;
    const file = join(dataDir, "pages", root);
    flip(file, 20);
    expect(await refusal()).toContain(`${file} is damaged:`);
    expect(await report("--apply")).toMatchObject({
      remedy: "mend",
      damages: [{ file, offset: null }],
      checkpoint: { isDamaged: true },
      lost: null,
    });
    expect(await held()).toEqual({ keys: 40, revision: 40 });
  });

  it.each([true, false])(
    "keeps authentication as it was if the root is lost (on: %s)",
    async (isOn) => {
      {
        await using engine = await EmbeddedEngine.start({ ...tuning, dataDir });
        await engine.waitReady({ timeoutMs: 5_000 });
        await engine.auth.addUser("root", { password: "a made-up password" });
        await engine.auth.grantRole("root", "root");
        if (isOn) await engine.auth.enable();
        for (let i = 0; i < 12; i++) {
          const puts = Array.from({ length: 2_000 }, (_, at) => ({
            kind: "put",
            key: `k${i}/${at}`,
            value: "paid".repeat(50),
          }));
          await engine
            .client()
            .txn()
            .then(...puts)
            .commit();
        }
        await engine.admin.compact();
        await engine.client().put("last", "");
      }
      for (const name of readdirSync(join(dataDir, "pages"))) {
        const path = join(dataDir, "pages", name);
        if (name.endsWith(".root")) rmSync(path);
        else truncateSync(path, Math.max(0, statSync(path).size - 4_096));
      }
      const repaired = await report("--apply", "--accept-data-loss");
      expect(repaired.affected?.isRootLost).toBe(true);
      expect(repaired.turnsAuthenticationOn ?? false).toBe(isOn);
      await using engine = await EmbeddedEngine.start({ ...tuning, dataDir });
      await engine.waitReady({ timeoutMs: 5_000 });
      expect((await engine.auth.describe()).enabled).toBe(isOn);
      await engine.auth.disable();
      await engine.auth.addUser("root", { password: "another password" });
    },
  );

  it("names the keys in damaged pages, and keeps all others", async () => {
    {
      await using engine = await EmbeddedEngine.start({ ...tuning, dataDir });
      for (const key of ["k1", "k2", "k\n3"]) await engine.client().put(key, `${key}.`.repeat(900));
      await engine.admin.saveSnapshot();
    }
    for (const name of ["log", "snapshots"]) rmSync(join(dataDir, name), { recursive: true });
    const pages = join(dataDir, "pages", "0000000001.pages");
    flip(pages, readFileSync(pages).indexOf("k\n3.k\n3."));
    expect((await repair()).out).toContain('lost       key "k\\n3", whose value is damaged\n');
    expect(await report("--apply", "--accept-data-loss")).toMatchObject({
      remedy: "goBack",
      affected: { keys: 1, items: [{ kind: "value", key: "k\n3" }], isLost: true },
    });
    expect(await held()).toEqual({ keys: 2, revision: fromClock });
  });

  it("names the keys that it has only in an older version", async () => {
    {
      await using engine = await EmbeddedEngine.start({ ...tuning, dataDir });
      for (const value of ["old.", "new."]) {
        await engine.client().put("k1", value.repeat(900));
        await engine.admin.saveSnapshot();
      }
    }
    for (const name of ["log", "snapshots"]) rmSync(join(dataDir, name), { recursive: true });
    const files = readdirSync(join(dataDir, "pages")).map((name) => join(dataDir, "pages", name));
    rmSync(files.find((file) => readFileSync(file).includes("new.new."))!);
    expect((await repair()).out).toContain(
      "older      1 keys, from the first to the last: puts and deletes after revision 1 may be missing",
    );
    expect((await report()).affected?.older).toEqual([
      { from: "", to: null, keys: 1, revision: 1 },
    ]);
  });

  it("leaves no files behind after it was killed, once the node starts", async () => {
    await fill(1);
    mkdirSync(join(dataDir, ".scratch"));
    writeFileSync(join(dataDir, ".scratch", "4278190080.pages"), "");
    expect(await held()).toEqual({ keys: 1, revision: 1 });
    expect(readdirSync(dataDir)).not.toContain(".scratch");
  });

  it("salvages the data into a backup when the node's identity file is damaged", async () => {
    await fill(40, 30);
    flip(join(dataDir, "identity.json"), 60);
    expect(await refusal()).toContain("identity.json is damaged at byte 0:");
    expect(await report()).toMatchObject({ remedy: "goBack", nodeId: null, state: { keys: 40 } });
    const backup = join(folder, "backup");
    expect(await repair("--salvage", backup)).toMatchObject({ code: 0, err: "" });
    dataDir = join(folder, "restored");
    const { io } = capture();
    expect(await runCli(["snapshot", "restore", backup, "--data-dir", dataDir], io)).toBe(0);
    expect(await held()).toEqual({ keys: 40, revision: fromClock });
    // Without a date, keys with a TTL keep the time that they had left.
    expect((await inspectSnapshot([readFileSync(backup)])).meta.createdAtMs).toBe(0);
  });

  it("does not assume a single-node cluster if members were added after the damage", async () => {
    await fill(20);
    {
      await using engine = await EmbeddedEngine.start({ ...tuning, dataDir });
      await engine.waitReady({ timeoutMs: 5_000 });
      await engine.admin.addMember({ id: 2, address: "127.0.0.1:1", status: "readOnly" });
    }
    flip(segment(), batchWith("v9") + 100);
    // Only seven keys remain: the commit of the eighth was not recorded before the damage.
    expect(await report()).toMatchObject({ remedy: "salvage", state: { keys: 7 } });
    const { code, err } = await repair("--apply", "--accept-data-loss");
    expect(code).toBe(1);
    expect(err).toMatch(/the cluster's membership is unknown/);
  });

  it("resets a single-node cluster only with --accept-data-loss, and keeps the old files", async () => {
    await fill(3);
    flip(join(dataDir, "identity.json"), 60);
    expect((await repair("--reset")).err).toMatch(/no other member is known to have the data/);
    const { keptIn } = await report("--reset", "--accept-data-loss");
    expect(readdirSync(join(dataDir, keptIn!))).toContain("identity.json");
    expect(await held()).toEqual({ keys: 0, revision: 0 });
  });

  it.skipIf(process.getuid?.() !== 0)(
    "refuses to repair as a user other than the directory's owner (needs root)",
    async () => {
      await fill(3);
      chownSync(dataDir, 12345, 12345);
      expect(await repair("--apply")).toMatchObject({
        code: 1,
        err: expect.stringContaining(
          "is owned by user 12345, not 0: run the repair as the node's user",
        ),
      });
      expect(await repair()).toMatchObject({ code: 0 });
    },
  );

  it("leaves a healthy, locked or missing directory unchanged", async () => {
    await fill(3);
    expect(await repair("--reset", "--accept-data-loss")).toMatchObject({ code: 0 });
    expect(await held()).toEqual({ keys: 3, revision: 3 });
    await using _ = await EmbeddedEngine.start({ ...tuning, dataDir });
    expect(await repair()).toMatchObject({
      code: 1,
      err: expect.stringContaining("is open in this process"),
    });
    dataDir = join(folder, "none");
    expect((await repair()).err).toMatch(/none holds no data from a node: check the path/);
    expect(readdirSync(folder)).toEqual(["data"]);
    expect(await repair("--apply", "--reset")).toMatchObject({ code: 2 });
  });
});
