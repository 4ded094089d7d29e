import { describe, expect, it } from "vitest";
import { BACKUP_DEFAULTS } from "../../backup/targets/backup-settings.ts";
import { ENGINE_DEFAULTS, resolveSettings } from "./options.ts";
import { settingAdvice } from "./setting-conflicts.ts";

describe("resolveSettings", () => {
  it("returns frozen defaults, grouped by component", () => {
    const settings = resolveSettings({});
    expect(settings.driver.defaultConsistency).toBe("linearizable");
    expect(settings.address).toBe(ENGINE_DEFAULTS.address);
    expect(settings.foundWithout).toEqual([]);
    const { raft, limits, room, storage, watch, security, ports } = settings;
    const { unset, ...driver } = settings.driver;
    expect(unset).toEqual(Object.keys({ ...driver, ...storage, ...room }));
    const store = { ...limits, ...room };
    const flat = { ...raft, ...driver, ...store, ...storage, ...watch, ...security, ...ports };
    const { address, nodeId, initialCluster, clusterToken, zone, ...others } = ENGINE_DEFAULTS;
    const { join, joinAs: _, joinTimeoutMs: __, foundWithout: ___, ...rest } = others;
    const { replaceAfterMs, ...defaults } = rest;
    expect({ ...flat, ...BACKUP_DEFAULTS }).toEqual({ ...defaults, spareSegmentsMax: 1_024 });
    expect(settings.backups).toBeUndefined();
    expect(settings.join).toBe(join);
    expect(settings).toMatchObject({ address, nodeId, initialCluster, clusterToken });
    expect(settings).toMatchObject({ zone, replaceAfterMs });
    expect([settings, ...Object.values(settings)].every(Object.isFrozen)).toBe(true);
  });

  it("accepts an initial cluster as a record or a string", () => {
    const initialCluster = { 1: "a:1", 2: "b:2" };
    expect(resolveSettings({ initialCluster }).initialCluster).toEqual(initialCluster);
    expect(resolveSettings({ initialCluster: "1=a:1,2=b:2" }).initialCluster).toEqual(
      initialCluster,
    );
    expect(() => resolveSettings({ initialCluster: "nonsense" })).toThrow("not ID=HOST:PORT");
    expect(() => resolveSettings({ nodeId: 0 })).toThrow("nodeId must be an integer");
  });

  it("accepts join as a list or a string, but not together with initialCluster", () => {
    const join = { endpoints: ["a:1", "b:2"], joinAs: "readOnly", timeoutMs: 9 };
    const how = { joinAs: "readOnly", joinTimeoutMs: 9 } as const;
    expect(resolveSettings({ join: "a:1,b:2", ...how }).join).toEqual(join);
    expect(resolveSettings({ join: ["a:1", "b:2"], ...how }).join).toEqual(join);
    const initialCluster = "1=a:1";
    expect(() => resolveSettings({ join: "a:1", initialCluster })).toThrow(
      "are mutually exclusive",
    );
    expect(() => resolveSettings({ join: "" })).toThrow("is not an address");
    expect(() => resolveSettings({ joinAs: "active" as "readOnly" })).toThrow("joinAs must be one");
    expect(() => resolveSettings({ joinTimeoutMs: 0 })).toThrow("joinTimeoutMs must be a number");
  });

  it("accepts only zone names that can be sent unchanged in a header", () => {
    for (const zone of ["", "a", "eu-west-1a", "rack 7", "~".repeat(64)]) {
      expect(resolveSettings({ zone }).zone).toBe(zone);
    }
    for (const zone of [" a", "a ", "~".repeat(65), "a\nb", "Zürich", 7 as never]) {
      expect(() => resolveSettings({ zone }), String(zone)).toThrow("zone must be a string");
    }
  });

  it("requires replaceAfterMs to be 0 or well above the election timeout", () => {
    expect(resolveSettings().replaceAfterMs).toBe(0);
    expect(resolveSettings({ replaceAfterMs: 2_000 }).replaceAfterMs).toBe(2_000);
    const quick = { electionTimeoutMs: 300, heartbeatIntervalMs: 50 };
    expect(resolveSettings({ ...quick, replaceAfterMs: 1_000 }).replaceAfterMs).toBe(1_000);
    expect(() => resolveSettings({ ...quick, replaceAfterMs: 999 })).toThrow("at least 1000");
    expect(() => resolveSettings({ replaceAfterMs: 1_999 })).toThrow("0, or at least 2000");
    expect(() => resolveSettings({ replaceAfterMs: 2_000.5 })).toThrow("must be an integer");
  });

  it("treats an undefined setting as absent", () => {
    expect(resolveSettings({ requestTimeoutMs: undefined })).toEqual(resolveSettings());
  });

  it("derives the leader lease duration from the election timeout", () => {
    const { raft } = resolveSettings({ electionTimeoutMs: 3_000 });
    expect(raft.leaseDurationMs).toBeGreaterThan(2_000);
  });

  it("rejects a segment size too small for the largest command", () => {
    const tight = { segmentBytes: 1024 * 1024 };
    expect(() => resolveSettings(tight)).toThrow("segmentBytes (1048576) must hold the largest");
    expect(() => resolveSettings({ ...tight, valueBytesMax: 256 * 1024 })).not.toThrow();
  });

  it("limits valueBytesMax so that two values fit in one request", () => {
    const sizes = { requestBytesMax: 2 ** 30, segmentBytes: 2 ** 30, logBytesMax: 2 ** 33 };
    const large = { ...sizes, keyBytesMax: 1 };
    const longest = 2 ** 29 - 2 ** 15 - 1;
    const { limits } = resolveSettings({ ...large, valueBytesMax: longest });
    expect(limits.valueBytesMax).toBe(longest);
    expect(settingAdvice(limits, ENGINE_DEFAULTS)).toEqual([
      expect.stringContaining("answerBytesMax"),
    ]);
    expect(settingAdvice(ENGINE_DEFAULTS, ENGINE_DEFAULTS)).toEqual([]);
    expect(() => resolveSettings({ ...large, valueBytesMax: longest + 1 })).toThrow(
      "a request is at most 1073741824 bytes and a compare-and-swap carries two values",
    );
  });

  it("reports all invalid settings in one error", () => {
    const bad = {
      requestTimeoutMs: 0,
      pendingReadsMax: 1.5,
      defaultConsistency: "strong",
      electionTimeoutMs: 100,
      keyBytesMax: -1,
      segmentBytes: 1000,
      address: "nowhere",
      colour: "red",
    } as unknown as Parameters<typeof resolveSettings>[0];
    let message = "";
    try {
      resolveSettings(bad);
    } catch (error) {
      expect(error).toMatchObject({ code: "INVALID_REQUEST" });
      message = String(error);
    }
    for (const name of Object.keys(bad ?? {})) expect(message).toContain(name);
  });

  it("requires logBytesMax to be large enough for taking snapshots and purging segments", () => {
    const tail = { logTailBytes: 1_000_000, snapshotLogBytes: 2_000_000, segmentBytes: 4_194_304 };
    const least = 3_000_000 + 4 * 4_194_304;
    expect(() => resolveSettings({ ...tail, logBytesMax: least - 1 })).toThrow(
      `logBytesMax (${least - 1}) must be at least logTailBytes + snapshotLogBytes + 4 segments`,
    );
    expect(resolveSettings({ ...tail, logBytesMax: least }).driver.logBytesMax).toBe(least);
  });
});
