// @group processes
import { readFileSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, it } from "vitest";
import {
  examine,
  repairAndStart,
  salvagedKeys,
} from "../../../../test/server/repair/follow-remedy.ts";
import {
  leading,
  openStorage,
  startOffline,
  tryStart,
} from "../../../../test/server/repair/offline-node.ts";
import {
  makeSamples,
  SAMPLE_KEYS,
  type Samples,
} from "../../../../test/server/repair/sample-directories.ts";
import {
  append,
  appendEntry,
  command,
  ENTRY_FAULTS,
  editSnapshot,
  FILE_FAULTS,
  LOG_FAULTS,
  SNAPSHOT_FAULTS,
} from "../../../../test/server/repair/stored-faults.ts";
import {
  batchWith,
  editBatch,
  editJson,
  imageOf,
  withDirectory,
  write,
  writeSnapshot,
} from "../../../../test/server/repair/stored-files.ts";
import { type LogIndex, nodeId } from "../../../base/ids.ts";
import type { Payload } from "../../../raft/entry.ts";
import type { Member } from "../../../raft/membership/configuration.ts";
import { entryOf, hardStateOf, testIdentity } from "../../../store/storage/testing/log-session.ts";
import { wrapOpaque } from "../../node/driver/membership/system-command.ts";
import { FEATURE_LEVEL } from "../../node/kv-node/feature-gate.ts";
import { ignoringMachine } from "./custom-state.ts";
import { DataRepair } from "./data-repair.ts";

let samples: Samples;
beforeAll(async () => {
  samples = await makeSamples();
});

describe("repair of corrupt data that has valid checksums", () => {
  const faults = [...LOG_FAULTS, ...ENTRY_FAULTS, ...SNAPSHOT_FAULTS, ...FILE_FAULTS];

  it.each(faults.map((fault) => [fault.name, fault] as const))("finds and repairs %s", (_, fault) =>
    withDirectory(samples[fault.sample ?? "plain"], async (dataDir) => {
      const { remedy, keys = SAMPLE_KEYS } = fault;
      const found = await fault.cause(dataDir);
      const place = typeof found === "string" ? { file: found } : found;
      const before = imageOf(dataDir);
      const report = await examine(dataDir);
      expect(imageOf(dataDir)).toEqual(before);
      expect(report.damages[0]).toMatchObject({
        ...place,
        what: expect.stringMatching(fault.what),
      });
      expect(report.remedy).toBe(remedy);
      expect(report.lost === undefined).toBe(remedy === "mend" || report.nodeId === undefined);

      const refusal = await tryStart(dataDir);
      if (fault.start === undefined) {
        expect(refusal).toMatchObject({ code: "DATA_CORRUPTION" });
        const { message } = refusal as Error;
        expect(message).toMatch(fault.what);
        expect(message).toContain("run 'd-engine repair'");
        expect(message).toContain(`${place.file} is damaged`);
      }
      if (fault.start === "none") expect(refusal).toHaveLength(SAMPLE_KEYS);

      if (report.nodeId === undefined) expect(await salvagedKeys(dataDir)).toBe(keys);
      expect((await repairAndStart(dataDir)).started).toHaveLength(keys);
    }),
  );

  it("reports possible data loss when conflicting log entries precede a snapshot", () =>
    withDirectory(samples.withSnapshots, async (dataDir) => {
      await LOG_FAULTS.find(({ name }) =>
        name.includes("current term that decreases between segments"),
      )!.cause(dataDir);
      expect(await examine(dataDir)).toMatchObject({ remedy: "goBack", hasConflict: true });
    }));

  it("reports possible data loss when entries after the damage replace committed ones", () =>
    withDirectory(samples.plain, async (dataDir) => {
      const lost = await append(dataDir, () => ({ hardState: hardStateOf(3, 1) }));
      await append(dataDir, ({ index }) => ({ entries: [entryOf(index, 3, { kind: "noop" })] }));
      // Destroy the batch between the two writers, so that no replay sees both.
      const bytes = readFileSync(lost.file);
      write(lost.file, bytes.fill(0, lost.offset, lost.offset + 512));
      expect(await examine(dataDir)).toMatchObject({ remedy: "goBack" });
    }));

  it("reports that nothing is recoverable when the snapshots are gone and the log is empty", () =>
    withDirectory(new Map(), async (dataDir) => {
      await (await openStorage(dataDir)).close();
      rmSync(join(dataDir, "snapshots"), { recursive: true });
      write(join(dataDir, "snapshots"), "");
      expect(await examine(dataDir)).toMatchObject({ remedy: "nothingLeft" });
    }));

  it("detects snapshots that contradict each other", () =>
    withDirectory(samples.withSnapshots, async (dataDir) => {
      const position = { index: 90, term: 9 };
      const older = editSnapshot(dataDir, { name: position, head: position });
      const bytes = readFileSync(older);
      editSnapshot(dataDir, { name: { term: 10 }, head: { term: 10 } });
      writeSnapshot(older, bytes);
      const { damages } = await examine(dataDir);
      expect(damages.at(-1)?.what).toMatch(/contradicts snapshot-0+9-0+90/);
    }));

  it("keeps the files of an interrupted repair that cannot be finished", () =>
    withDirectory(samples.plain, async (dataDir) => {
      write(join(dataDir, "prepared/identity.json"), "the only copy");
      write(join(dataDir, "exchange.json"), "unreadable");
      const kept = imageOf(join(dataDir, (await repairAndStart(dataDir)).keptIn));
      expect(String(kept.get("prepared/identity.json"))).toBe("the only copy");
      expect(String(kept.get("exchange.json"))).toBe("unreadable");
    }));
});

describe("repair of data written by a newer version", () => {
  const raiseLevel = command(0xe2, 0x06, 2, 0x08, FEATURE_LEVEL + 1);
  it.each([
    {
      name: "a committed feature level",
      cause: appendEntry(raiseLevel, { isCommitted: true }),
      says: /entry \d+: .*feature level/,
    },
    {
      name: "an uncommitted feature level",
      cause: appendEntry(raiseLevel, { isCommitted: false }),
      says: /entry \d+: .*feature level/,
    },
    {
      name: "a membership change",
      cause: async (dataDir: string) => {
        const change = { kind: "removeNode", nodeId: nodeId(7) } as const;
        const place = await appendEntry({ kind: "config", change }, { isCommitted: true })(dataDir);
        // Rewrite the change's protobuf tag to field 15.
        editBatch(place, (batch) =>
          batch.writeUInt8(0x7a, batch.lastIndexOf(Buffer.of(2, 8, 7)) - 1),
        );
      },
      says: /\.log at byte \d+, entry \d+: .*unknown field 15/,
    },
    {
      name: "a record in a snapshot",
      cause: (dataDir: string) =>
        editSnapshot(dataDir, {
          records: (all) => [...all, { key: Uint8Array.of(0x1f), value: Uint8Array.of(1) }],
        }),
      says: /\.pb: .*namespace 0x1f/,
    },
    {
      name: "a log format",
      cause: (dataDir: string) =>
        editBatch(batchWith(dataDir, "value-20."), (batch) => batch.writeUInt8(2, 4)),
      says: /\.log has format 2/,
    },
    {
      name: "a directory format",
      cause: (dataDir: string) =>
        editJson(join(dataDir, "identity.json"), { format: 3, bootstrap: 1 }),
      says: /identity.json has format 3/,
    },
  ])("reports a version mismatch, not corruption, for $name", ({ cause, says }) =>
    withDirectory(samples.withSnapshots, async (dataDir) => {
      await cause(dataDir);
      const mismatch = { code: "VERSION_MISMATCH", message: expect.stringMatching(says) };
      await expect(examine(dataDir)).rejects.toMatchObject(mismatch);
      expect(await tryStart(dataDir)).toMatchObject(mismatch);
    }),
  );
});

describe("repair of a cluster member's directory", () => {
  const members = [1, 2, 3].map(
    (id): Member => ({ id: nodeId(id), address: `n:${id}`, status: "active" }),
  );
  const put = command(0x0a, 6, 0x0a, 1, 0x6b, 0x12, 1, 0x76);
  const removal: Payload = { kind: "config", change: { kind: "removeNode", nodeId: nodeId(1) } };

  const withMember = (
    payloads: readonly Payload[],
    committed: number,
    use: (dataDir: string) => Promise<void>,
  ) =>
    withDirectory(new Map(), async (dataDir) => {
      const identity = { ...testIdentity, bootstrap: { ...testIdentity.bootstrap, members } };
      await (await openStorage(dataDir, identity)).close();
      for (const [at, payload] of payloads.entries()) {
        const commitIndex = Math.min(at + 1, committed) as LogIndex;
        await append(dataDir, () => ({
          hardState: hardStateOf(1),
          entries: [entryOf(at + 1, 1, payload)],
          commitIndex,
        }));
      }
      await use(dataDir);
    });

  it("reports a removed member, salvages its data and lets it start after a reset", () =>
    withMember([put, removal], 2, async (dataDir) => {
      expect(await tryStart(dataDir)).toMatchObject({ code: "NODE_REMOVED" });
      expect(await examine(dataDir)).toMatchObject({
        damages: [],
        lost: undefined,
        remedy: "rejoin",
        obstacles: [{ code: "NODE_REMOVED" }],
      });
      expect(await salvagedKeys(dataDir)).toBe(1);
      {
        await using repair = await DataRepair.open(dataDir);
        await expect(repair.apply({ acceptDataLoss: true })).rejects.toThrow(/was removed/);
        await repair.reset({ acceptDataLoss: false });
      }
      expect(await tryStart(dataDir)).toEqual([]);
    }));

  it("reports no damage while the member's removal is uncommitted", () =>
    withMember([put, removal], 1, async (dataDir) => {
      expect(await examine(dataDir)).toMatchObject({ remedy: "none" });
      expect(await tryStart(dataDir)).toEqual(["k"]);
    }));

  it("requires a rejoin if an uncommitted entry would crash the node", () =>
    withMember([put, command(0x0a, 0x7f)], 1, async (dataDir) => {
      expect(await examine(dataDir)).toMatchObject({ remedy: "rejoin", lost: { from: 2 } });
    }));

  it("salvages only entries known to be committed", () =>
    withMember([{ kind: "noop" }, put], 1, async (dataDir) => {
      expect(await salvagedKeys(dataDir)).toBe(0);
    }));
});

describe("repair of an undamaged directory", () => {
  it("tolerates a malformed .starts file, which the next startup replaces", () =>
    withDirectory(samples.plain, async (dataDir) => {
      editJson(join(dataDir, ".starts"), { own: {} });
      expect(await examine(dataDir)).toMatchObject({ remedy: "none" });
      expect(await tryStart(dataDir)).toHaveLength(SAMPLE_KEYS);
    }));

  it("tolerates a hard state that lags behind the log", () =>
    withDirectory(samples.plain, async (dataDir) => {
      await append(dataDir, ({ index }) => ({
        entries: [entryOf(index + 1, 9, { kind: "noop" })],
      }));
      expect(await examine(dataDir)).toMatchObject({ remedy: "none", damages: [] });
      expect(await tryStart(dataDir)).toHaveLength(SAMPLE_KEYS);
    }));

  it.each([
    { name: "commands", isPurged: false },
    { name: "snapshot", isPurged: true },
  ])("accepts the $name of a custom state machine", ({ isPurged }) =>
    withDirectory(new Map(), async (dataDir) => {
      const { driver } = await startOffline(dataDir, ignoringMachine());
      await leading(driver);
      await driver.propose(wrapOpaque(Uint8Array.of(0xff)), () => undefined);
      if (isPurged) await driver.saveSnapshot();
      await driver.close();
      if (isPurged) {
        const position = { index: 90 };
        const record = { key: Uint8Array.of(0x20), value: Uint8Array.of(0xff) };
        editSnapshot(dataDir, {
          name: position,
          head: position,
          records: (all) => [...all, record],
        });
        await (await openStorage(dataDir)).close();
      }
      expect(await examine(dataDir)).toMatchObject({ remedy: "none", isCustom: true });
    }),
  );

  it("refuses to examine a directory with a broken symbolic link", () =>
    withDirectory(samples.plain, async (dataDir) => {
      rmSync(join(dataDir, "log"), { recursive: true });
      symlinkSync(join(dataDir, "unmounted"), join(dataDir, "log"));
      await expect(examine(dataDir)).rejects.toThrow(/log is a broken symbolic link/);
    }));
});
