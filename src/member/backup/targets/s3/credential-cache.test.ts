import { describe, expect, it } from "vitest";
import type { BackupCredentialsProvider } from "./backup-credentials.ts";
import { CredentialCache, type CredentialSetup } from "./credential-cache.ts";

const minuteMs = 60_000;
const { signal } = new AbortController();
const keys = { accessKeyId: "id", secretAccessKey: "hunter2" };
const never = () => new Promise<never>(() => undefined);

function cacheOf(given: CredentialSetup["given"], variables: CredentialSetup["variables"] = {}) {
  const time = { nowMs: 0, timers: new Map<() => void, number>() };
  const clock = {
    wallMs: () => time.nowMs,
    setTimer(delayMs: number, callback: () => void) {
      time.timers.set(callback, delayMs);
      return { cancel: () => void time.timers.delete(callback) };
    },
  };
  return { cache: new CredentialCache({ given, variables, clock }), time };
}

/** A cache over a function whose keys are numbered and last `lifeMs`. */
function numbered(lifeMs: number | undefined) {
  const source = { calls: 0, isDown: false };
  const { cache, time } = cacheOf(async () => {
    source.calls++;
    if (source.isDown) throw new Error("down");
    const expiration = lifeMs === undefined ? undefined : new Date(time.nowMs + lifeMs);
    return { ...keys, accessKeyId: `${source.calls}`, expiration };
  });
  const idAt = async (nowMs: number): Promise<string> => {
    time.nowMs = nowMs;
    const { accessKeyId } = await cache.get(signal);
    // Let a renewal in the background finish.
    await new Promise(setImmediate);
    return accessKeyId;
  };
  return { cache, source, idAt };
}

describe("credentials from a function", () => {
  it.each([
    { lifeMs: 15 * minuteMs, renewAtMs: 10 * minuteMs },
    { lifeMs: 2 * minuteMs, renewAtMs: minuteMs },
    { lifeMs: 600 * minuteMs, renewAtMs: 15 * minuteMs },
    { lifeMs: undefined, renewAtMs: 15 * minuteMs },
    { lifeMs: -minuteMs, renewAtMs: 500 },
  ])("that last $lifeMs ms are renewed in the background at $renewAtMs", async (row) => {
    const { idAt } = numbered(row.lifeMs);
    const ids = [];
    for (const atMs of [0, row.renewAtMs - 1, row.renewAtMs, row.renewAtMs]) {
      ids.push(await idAt(atMs));
    }
    expect(ids).toEqual(["1", "1", "1", "2"]);
  });

  it("outlast a failing source until shortly before they expire", async () => {
    const { idAt, source } = numbered(15 * minuteMs);
    await idAt(0);
    source.isDown = true;
    for (const afterMs of [0, 1, 9_999, 10_000]) {
      expect(await idAt(11 * minuteMs + afterMs)).toBe("1");
    }
    expect(source.calls).toBe(3);
    await expect(idAt(15 * minuteMs - 10_000)).rejects.toThrow("give credentials: down");
    source.isDown = false;
    expect(await idAt(15 * minuteMs)).toBe("5");
  });

  it("are asked for once by concurrent requests, also after a refusal", async () => {
    const { cache, source } = numbered(undefined);
    const [first] = await Promise.all([cache.get(signal), cache.get(signal)]);
    expect(source.calls).toBe(1);
    await cache.replace(first, signal);
    expect(await cache.replace(first, signal)).toMatchObject({ accessKeyId: "2" });
    expect(source.calls).toBe(2);
  });

  it("are waited for at most 20 s, and then asked for again", async () => {
    const results = [never(), keys];
    const { cache, time } = cacheOf(() => results.shift()!);
    const hung = cache.get(signal);
    expect([...time.timers.values()]).toEqual([20_000]);
    for (const fire of time.timers.keys()) fire();
    await expect(hung).rejects.toThrow("backupCredentials gave no credentials within 20000 ms");
    expect(await cache.get(signal)).toMatchObject(keys);
    expect(time.timers.size).toBe(0);
  });

  it("reach a request even if the one that first asked is canceled", async () => {
    const results = [never(), keys];
    const { cache } = cacheOf(() => results.shift()!);
    const stop = new AbortController();
    const [canceled, other] = [cache.get(stop.signal), cache.get(signal)];
    stop.abort(new Error("stopped"));
    await expect(canceled).rejects.toThrow("stopped");
    expect(await other).toMatchObject(keys);
  });

  const longKey = "hunter2".repeat(6);
  it.each<[string, () => unknown]>([
    ["result of backupCredentials must be an object", () => "hunter2"],
    ["accessKeyId in the result", () => ({ ...keys, accessKeyId: undefined })],
    ["secretAccessKey in the result", () => ({ ...keys, secretAccessKey: longKey.repeat(400) })],
    ["sessionToken in the result", () => ({ ...keys, sessionToken: "hunter2\r\nx: y" })],
    ["expiration in the result", () => ({ ...keys, expiration: "soon" })],
    ["expiration in the result", () => ({ ...keys, expiration: 1_800_000_000 })],
    ["credentials: bad key (not shown)", () => Promise.reject(new Error(`bad key ${longKey}`))],
    ["credentials: SyntaxError", () => JSON.parse("hunter2")],
    ["credentials: no reason given", () => Promise.reject()],
  ])("are refused without quoting a secret: %s", async (says, provider) => {
    const { cache } = cacheOf(provider as BackupCredentialsProvider);
    const error: Error = await cache.get(signal).catch((thrown) => thrown);
    expect(error.message).toContain(says);
    expect(`${error.stack} ${error.cause}`).not.toContain("hunter2");
  });
});

describe("credentials from variables", () => {
  const variables = { AWS_ACCESS_KEY_ID: "other", AWS_SECRET_ACCESS_KEY: "secret\n" };

  it("come after backupCredentials and before a role", async () => {
    expect(await cacheOf(keys, variables).cache.get(signal)).toMatchObject(keys);
    const withRole = { ...variables, AWS_CONTAINER_CREDENTIALS_FULL_URI: "unusable" };
    expect(await cacheOf(undefined, withRole).cache.get(signal)).toEqual({
      accessKeyId: "other",
      secretAccessKey: "secret",
    });
  });

  it.each([
    { AWS_ACCESS_KEY_ID: "" },
    { AWS_SECRET_ACCESS_KEY: "" },
    { AWS_SESSION_TOKEN: "hunter2\r\nx: y" },
  ])("are refused by name, without the value: %j", async (bad) => {
    const failed = cacheOf(undefined, { ...variables, ...bad }).cache.get(signal);
    await expect(failed).rejects.toThrow(Object.keys(bad)[0]);
    await expect(failed).rejects.not.toThrow("hunter2");
  });
});
