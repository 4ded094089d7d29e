// @group processes
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Writable } from "node:stream";
import * as fc from "fast-check";
import { describe, expect, it, vi } from "vitest";
import { EngineError } from "../../src/base/errors.ts";
import { EmbeddedEngine, exportKeys, importKeys } from "../../src/index.ts";
import { readyEngine, temporaryDirectory } from "./engine-in.ts";
import { contentsOf, exportedLines, lineOf, memoryEngine } from "./export-tools.ts";

const hourMs = 3_600_000;
const numbered = (count: number, value = "v") =>
  Array.from({ length: count }, (_, n) =>
    lineOf({ key: `k/${String(n).padStart(5, "0")}`, value }),
  );

function fileOf(content: string | Uint8Array): string {
  const file = join(temporaryDirectory(), "keys.jsonl");
  writeFileSync(file, content);
  return file;
}

describe("a round trip", () => {
  const bytes = (minLength: number) =>
    fc.oneof(
      fc.uint8Array({ minLength, maxLength: 12 }),
      fc.string({ unit: "binary", minLength }).map((text) => Buffer.from(text)),
      fc.constantFrom("\ufeffa", "a\r\nb", "\u2028", "\0", '"\\').map((text) => Buffer.from(text)),
    );
  const expiresAt = fc.option(fc.integer({ min: 4e12, max: 9e15 }), { nil: undefined });
  const stores = fc.uniqueArray(fc.record({ key: bytes(1), value: bytes(0), expiresAt }), {
    selector: ({ key }) => Buffer.from(key).toString("hex"),
    size: "medium",
  });

  it("keeps the keys, values and end times of generated stores, however the input is cut", async () => {
    const property = fc.property(stores, fc.integer({ min: 1, max: 200 }), async (puts, size) => {
      await using source = await EmbeddedEngine.startInMemory();
      await using target = await EmbeddedEngine.startInMemory();
      for (const { key, value, expiresAt } of puts)
        await source.client().put(key, value, expiresAt ? { expiresAt } : {});
      const file = Buffer.from((await exportedLines(source.admin)).join(""));
      const chunks = Array.from({ length: Math.ceil(file.length / size) }, (_, n) =>
        file.subarray(n * size, (n + 1) * size),
      );
      expect((await importKeys(target.client(), chunks)).written).toBe(puts.length);
      expect(await contentsOf(target.client())).toEqual(await contentsOf(source.client()));
      const ends = (await exportedLines(target.admin)).slice(1, -1).map((line) => {
        const end = JSON.parse(line).expiresAt;
        return typeof end === "string" ? Date.parse(end) : end;
      });
      const sorted = puts.sort((a, b) => Buffer.compare(a.key, b.key));
      expect(ends).toEqual(sorted.map((put) => put.expiresAt));
    });
    await fc.assert(property, { numRuns: 20 });
  });
});

describe("exportKeys", () => {
  it("writes a prefix as text where it can, and leaves out the keys of a lease", async () => {
    const engine = await memoryEngine();
    const client = engine.client();
    await client.put("a/text", "Zoë\u009b", { expiresAt: Date.UTC(2099, 0) });
    await client.put("a/zero", Uint8Array.of(0));
    await client.put("a/lock", "", { lease: await client.grantLease(hourMs) });
    const { revision } = await client.put("b", "other");
    const folder = temporaryDirectory();
    const result = await exportKeys(engine.admin, join(folder, "out"), { prefix: "a/" });
    expect(result).toEqual({ revision, keys: 2, leased: 1, warnings: [] });
    expect(readFileSync(join(folder, "out"), "utf8").split("\n").slice(1)).toEqual([
      '{"key":"a/text","value":"Zoë\\u009b","expiresAt":"2099-01-01T00:00:00.000Z"}',
      '{"key":"a/zero","valueBase64":"AA=="}',
      '{"end":true,"keys":2}',
      "",
    ]);
    expect(readdirSync(folder)).toEqual(["out"]);
    await expect(exportKeys(engine.admin, join(folder, "out"))).rejects.toThrow("already exists");
    await expect(exportKeys(engine.admin, join(folder, "a/b"))).rejects.toThrow("does not exist");
  });

  it("turns a TTL into the date at which it ends", async () => {
    const engine = await readyEngine();
    const before = Date.now();
    await engine.client().put("code", "1", { ttlMs: hourMs });
    const end = Date.parse(JSON.parse((await exportedLines(engine.admin))[1]!).expiresAt);
    expect(end).toBeGreaterThanOrEqual(before + hourMs - 50);
    expect(end).toBeLessThanOrEqual(Date.now() + hourMs + 50);
  });

  it("is one state although the store changes and drops its history meanwhile", async () => {
    const engine = await readyEngine();
    const client = engine.client();
    const lines = numbered(600, "v".repeat(1_000));
    await importKeys(client, lines);
    let text = "";
    const change = async () => {
      await client.deleteRange({ prefix: "k/" });
      await client.compact((await client.put("k/later", "")).revision);
    };
    const output = new Writable({
      write(chunk, _encoding, done) {
        const isFirst = text === "";
        text += chunk;
        if (isFirst) change().then(() => done(), done);
        else done();
      },
    });
    await exportKeys(engine.admin, output);
    expect(text.split(/(?<=\n)/).slice(1, -1)).toEqual(lines);
  });

  it("leaves no file behind if it is aborted", async () => {
    const engine = await memoryEngine();
    const [folder, stop] = [temporaryDirectory(), new AbortController()];
    const onProgress = () => stop.abort(new Error("stop"));
    const exporting = exportKeys(engine.admin, join(folder, "out"), {
      signal: stop.signal,
      onProgress,
    });
    await expect(exporting).rejects.toThrow("stop");
    expect(readdirSync(folder)).toEqual([]);
  });

  it("reads any point of encrypted backups", async () => {
    const [from, backupKey] = [temporaryDirectory(), "correct horse battery staple, twice over"];
    const engine = await readyEngine({ backupTo: from, backupKey });
    await engine.client().put("a", "1");
    await engine.admin.backUp();
    const { revision } = await engine.client().put("b", "2", { expiresAt: Date.UTC(2099, 0) });
    await engine.client().delete("a");
    await engine.close();
    const b = lineOf({ key: "b", value: "2", expiresAt: "2099-01-01T00:00:00.000Z" });
    const earlier = await exportedLines({ from, backupKey, until: revision });
    expect(earlier.slice(1, -1)).toEqual([lineOf({ key: "a", value: "1" }), b]);
    expect((await exportedLines({ from, backupKey })).slice(1, -1)).toEqual([b]);
    await expect(exportedLines({ from, backupKey, cluster: "nobody" })).rejects.toThrow("nobody");
  });
});

describe("importKeys", () => {
  it("overwrites keys unless told to keep them, and skips those that have expired", async () => {
    const client = (await memoryEngine()).client();
    await client.put("a", "live");
    const lines = [
      { key: "a", value: "old" },
      { key: "b", value: "first" },
      { key: "b", value: "second" },
      { key: "c", value: "", expiresAt: "2001-01-01T00:00:00Z" },
    ].map(lineOf);
    const result = await importKeys(client, lines, { keepExisting: true });
    expect(result).toEqual({ written: 1, kept: 2, expired: 1, keptQueues: [] });
    expect([...(await contentsOf(client)).values()]).toEqual(["live", "first"]);
    expect(await importKeys(client, lines)).toMatchObject({ written: 3, kept: 0 });
    expect([...(await contentsOf(client)).values()]).toEqual(["old", "second"]);
  });

  it("starts a ttlMs at the import", async () => {
    const engine = await memoryEngine();
    await importKeys(engine.client(), [lineOf({ key: "a", value: "", ttlMs: hourMs })]);
    expect((await engine.admin.describeKey("a"))?.expiresInMs).toBeGreaterThan(hourMs / 2);
  });

  const windows = '\ufeff{"key":"a","value":"Zoë 😀"}\r\n\r\n{ "value": "2", "key": "b" }';
  it.each([
    { name: "UTF-8", bytes: Buffer.from(windows) },
    { name: "UTF-16", bytes: Buffer.from(windows, "utf16le") },
    { name: "big-endian UTF-16", bytes: Buffer.from(windows, "utf16le").swap16() },
  ])("reads a hand-written Windows file in $name", async ({ bytes }) => {
    const client = (await memoryEngine()).client();
    await importKeys(
      client,
      Array.from(bytes, (byte) => Uint8Array.of(byte)),
    );
    expect([await client.getString("a"), await client.getString("b")]).toEqual(["Zoë 😀", "2"]);
  });

  it("refuses an export that is cut off anywhere, or has lost a line", async () => {
    const [source, target] = [await memoryEngine(), await memoryEngine()];
    await importKeys(source.client(), numbered(2));
    const lines = await exportedLines(source.admin);
    const whole = lines.join("").trimEnd();
    const damaged = Array.from(whole, (_, length) => whole.slice(0, length));
    damaged.push(lines.filter((_, at) => at !== 1).join(""), lines[0] + whole);
    for (const text of damaged)
      await expect(importKeys(target.client(), [text]), text).rejects.toMatchObject({
        code: "INVALID_REQUEST",
      });
  });

  it.each([
    ['{"key":"a","value":"secret', "is not valid JSON, and may be cut off"],
    ["{“key”:“a”}", "is not valid JSON, and has a typographic quote"],
    ["[", "starts a JSON array"],
    ["null", "is not a JSON object"],
    ['{"key":"a"}', 'has no "value"'],
    ['{"key":"","value":""}', "has an empty key"],
    ['{"key":"a","value":{}}', 'has a "value" that is not a string'],
    ['{"key":"a","value":"\\ud800"}', "has an unpaired surrogate"],
    ['{"key":"a","valueBase64":"a b!"}', 'has a "valueBase64" that is not base64'],
    ['{"key":"a","value":"","valueBase64":""}', 'has both "value" and "valueBase64"'],
    [
      '{"key":"a","value":"","expireAt":1}',
      'has the unknown field "expireAt"; did you mean "expiresAt"?',
    ],
    ['{"key":"a","value":"","expiresAt":4070908800}', 'has the invalid "expiresAt"'],
    ['{"key":"a","value":"","expiresAt":"2099-01-01T00:00"}', 'has the invalid "expiresAt"'],
    ['{"key":"a","value":"","expiresAt":"2099-02-30T00:00Z"}', 'has the invalid "expiresAt"'],
    ['{"key":"a","value":"","ttlMs":0}', 'has the invalid "ttlMs"'],
    ['{"format":"d-engine-export","version":2}', "says that the format has version 2"],
    [
      '{"key":"_coordination/jobs/a/data/1","value":""}',
      'belongs to the queue "a", but is not part',
    ],
    [Buffer.from('{"key":"\xe9","value":""}', "latin1"), "is not UTF-8 text"],
  ])("names the line %s of a file, and writes nothing", async (line, problem) => {
    const client = (await memoryEngine()).client();
    const file = fileOf(Buffer.concat([Buffer.from(numbered(1_002).join("")), Buffer.from(line)]));
    const error = await importKeys(client, file).catch((error) => error);
    expect(error.message).toContain(`line 1003 of ${file} ${problem}`);
    expect(error.message).not.toContain("secret");
    expect(error.outcome).toBe("rejected");
    expect((await contentsOf(client)).size).toBe(0);
  });

  it("fits smaller transactions, and names the line that exceeds a limit", async () => {
    const client = (await memoryEngine({ txnOperationsMax: 8, valueBytesMax: 100 })).client();
    const lines = [...numbered(30), lineOf({ key: "large", value: "x".repeat(101) })];
    await expect(importKeys(client, lines)).rejects.toMatchObject({
      message: expect.stringMatching(/^line 31 of the input was refused: .*valueBytesMax/),
      outcome: "unknown",
    });
    expect((await contentsOf(client)).size).toBe(30);
  });

  it("says how far it has come when the store is full", async () => {
    const client = (await memoryEngine({ keysMax: 1_000 })).client();
    await expect(importKeys(client, numbered(1_500))).rejects.toMatchObject({
      message: expect.stringMatching(/keysMax.*lines before line 1001 are imported.*make room/),
      outcome: "unknown",
    });
    await expect(importKeys(client, [lineOf({ key: "z", value: "" })])).rejects.toMatchObject({
      message: expect.stringContaining("Nothing was imported"),
      outcome: "rejected",
    });
  });

  it("does not report a first write without a response as a refusal", async () => {
    const client = (await memoryEngine()).client();
    vi.spyOn(client, "execute").mockRejectedValue(
      new EngineError("OUTCOME_UNKNOWN", "no response"),
    );
    await expect(importKeys(client, numbered(1))).rejects.toMatchObject({ outcome: "unknown" });
  });
});
