import { chownSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isEngineError } from "@d-engine/core";
import type { RepairReport } from "@d-engine/server";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { runCli } from "../../src/cli/run-cli.js";
import { EmbeddedEngine } from "../../src/embedded-engine.js";
import { capture } from "../captured-io.js";

const tuning = { segmentBytes: 4 << 20 };
const restoredAbove = 1e9;
let folder: string;
let dataDir: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "cli-repair-"));
  dataDir = join(folder, "data");
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

/** What `d-engine repair --json` prints. */
type Printed = RepairReport & { readonly keptIn: string | null };

/** Puts `k1` to `kN`, each an entry and a batch of its own, with a snapshot behind one of them. */
async function fill(keys: number, snapshotAfter?: number): Promise<void> {
  await using engine = await EmbeddedEngine.start({ ...tuning, dataDir });
  await engine.waitReady({ timeoutMs: 5_000 });
  for (let i = 1; i <= keys; i++) {
    await engine.client().put(`k${i}`, `v${i}`);
    if (i === snapshotAfter) await engine.admin.saveSnapshot();
  }
}

/** Inverts a byte, as a disk does that has aged. */
function flip(path: string, offset: number): void {
  const bytes = readFileSync(path);
  bytes[offset]! ^= 0xff;
  writeFileSync(path, bytes);
}

const segment = (): string => join(dataDir, "log", `${"1".padStart(16, "0")}.log`);

/** Where the batch stands that holds this text. */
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
  if (!isEngineError(error, "DATA_CORRUPTION")) throw error ?? new Error("it has started");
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
  expect(err).toBe("");
  return JSON.parse(out);
}

/** The keys of the node after it has started again. */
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
  ])("scenario 53: goes back behind $name, when the loss is accepted", async ({ key, left }) => {
    await fill(40);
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
    // No revision or fencing token that was lost is ever given out again (R19).
    expect(await held()).toEqual({ keys: left, revision: left + restoredAbove });
    expect(await repair("--apply")).toMatchObject({
      code: 0,
      out: expect.stringContaining("nothing is damaged"),
    });
  });

  it("scenario 54: loses nothing where a snapshot or other entries vouch for it", async () => {
    await fill(40, 30);
    const identity = readFileSync(join(dataDir, "identity.json"));
    flip(segment(), 20); // the header of the segment, with term and vote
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

  it("scenario 54: goes on without a damaged snapshot that the log can replace", async () => {
    await fill(40, 30);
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

  it("salvages a backup where nobody knows whose data it was", async () => {
    await fill(40, 30);
    flip(join(dataDir, "identity.json"), 60);
    expect(await refusal()).toContain("identity.json is damaged at byte 0:");
    expect(await report()).toMatchObject({ remedy: "salvage", nodeId: null, state: { keys: 40 } });
    const backup = join(folder, "backup");
    expect(await repair("--salvage", backup)).toMatchObject({ code: 0, err: "" });
    dataDir = join(folder, "restored");
    const { io } = capture();
    expect(await runCli(["snapshot", "restore", backup, "--data-dir", dataDir], io)).toBe(0);
    expect(await held()).toEqual({ keys: 40, revision: 40 + restoredAbove });
  });

  it("takes no node for alone that had others behind the damage", async () => {
    await fill(20);
    {
      await using engine = await EmbeddedEngine.start({ ...tuning, dataDir });
      await engine.waitReady({ timeoutMs: 5_000 });
      await engine.admin.addMember({ id: 2, address: "127.0.0.1:1", status: "readOnly" });
    }
    flip(segment(), batchWith("v9") + 100);
    // Nor what it had committed alone: the eighth was not known to be when the damage begins.
    expect(await report()).toMatchObject({ remedy: "salvage", state: { keys: 7 } });
    const { code, err } = await repair("--apply", "--accept-data-loss");
    expect(code).toBe(1);
    expect(err).toMatch(/nobody knows who else was a member/);
  });

  it("gives up a node that is alone only when told so, and keeps what was there", async () => {
    await fill(3);
    flip(join(dataDir, "identity.json"), 60);
    expect((await repair("--reset")).err).toMatch(/no other member is known that has the data/);
    const { keptIn } = await report("--reset", "--accept-data-loss");
    expect(readdirSync(join(dataDir, keptIn!))).toContain("identity.json");
    expect(await held()).toEqual({ keys: 0, revision: 0 });
  });

  it.skipIf(process.getuid?.() !== 0)("repairs as the user of the node alone", async () => {
    await fill(3);
    chownSync(dataDir, 12345, 12345);
    expect(await repair("--apply")).toMatchObject({
      code: 1,
      err: expect.stringContaining(
        "belongs to user 12345, not 0: repair it as the user of the node",
      ),
    });
    expect(await repair()).toMatchObject({ code: 0 });
  });

  it("changes nothing of what is sound, in use, or no data", async () => {
    await fill(3);
    expect(await repair("--reset", "--accept-data-loss")).toMatchObject({ code: 0 });
    expect(await held()).toEqual({ keys: 3, revision: 3 });
    await using _ = await EmbeddedEngine.start({ ...tuning, dataDir });
    expect(await repair()).toMatchObject({
      code: 1,
      err: expect.stringContaining("is open in this process"),
    });
    dataDir = join(folder, "none");
    expect((await repair()).err).toMatch(/none holds no data of a node: name another/);
    expect(readdirSync(folder)).toEqual(["data"]);
    expect(await repair("--apply", "--reset")).toMatchObject({ code: 2 });
  });
});
