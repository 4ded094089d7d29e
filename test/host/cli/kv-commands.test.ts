// @group processes
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { cliLogger } from "../../../src/cli/cli-logger.ts";
import { runCli } from "../../../src/cli/run-cli.ts";
import { connect } from "../../../src/client/index.ts";
import { StandaloneEngine } from "../../../src/host/standalone-engine.ts";
import { freePort } from "../../../tools/harness/index.ts";
import { capture } from "../captured-io.ts";

let folder: string;
let server: StandaloneEngine;
beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "cli-kv-"));
  const listen = `127.0.0.1:${await freePort()}`;
  server = await StandaloneEngine.start({
    dataDir: join(folder, "data"),
    segmentBytes: 4 << 20,
    listen,
  });
  await server.engine.waitReady({ timeoutMs: 5_000 });
});
afterAll(async () => {
  await server.close();
  rmSync(folder, { recursive: true, force: true });
});

describe("get with a prefix or range", () => {
  it("prints the selected keys, with limit, order and count options", async () => {
    for (const key of ["r/a", "r/b", "r/c", "s"]) await run("put", key, `of ${key}`);
    expect((await run("get", "r/", "--prefix")).out).toBe(
      "r/a\tof r/a\nr/b\tof r/b\nr/c\tof r/c\n",
    );
    expect((await run("get", "r/b", "--range-end", "s")).out).toBe("r/b\tof r/b\nr/c\tof r/c\n");
    expect((await run("get", "r/", "--prefix", "--keys-only")).out).toBe("r/a\nr/b\nr/c\n");
    expect((await run("get", "r/", "--prefix", "--count-only")).out).toBe("3\n");
    const newest = await run("get", "r/", "--prefix", "--limit", "2", "--order", "descending");
    expect(newest.out).toBe("r/c\tof r/c\nr/b\tof r/b\n");
    expect(await run("get", "nobody/", "--prefix")).toMatchObject({ code: 0, out: "", err: "" });
  });

  it("includes all key metadata in the JSON output", async () => {
    await run("put", "j/1", "one");
    const made = await revisionOf("put", "j/1", "two");
    await run("put", "j/2", "x");
    const answer = await json("get", "j/", "--prefix", "--limit", "1");
    expect(answer).toEqual({
      revision: made + 1,
      count: 2,
      more: true,
      entries: [
        { key: "j/1", value: "two", createRevision: made - 1, modRevision: made, version: 2 },
      ],
    });
    expect((await json("get", "j/", "--prefix", "--count-only")).count).toBe(2);
  });

  it("reads past revisions, including deleted keys", async () => {
    const first = await revisionOf("put", "past", "old");
    await run("delete", "past");
    expect((await run("get", "past", "--rev", String(first))).out).toBe("old\n");
    expect(await run("get", "past", "--rev", String(first + 1))).toMatchObject({
      code: 3,
      err: `d-engine: key "past" not found at revision ${first + 1}\n`,
    });
    const all = await run("get", "pas", "--prefix", "--rev", String(first));
    expect(all.out).toBe("past\told\n");
    expect((await run("get", "past", "--rev", "999999")).err).toMatch(
      /^d-engine: .*does not exist yet/,
    );
  });

  it("fetches a range in several pages if it does not fit in one response", async () => {
    const value = "v".repeat(900_000);
    for (const key of ["big/1", "big/2", "big/3", "big/4", "big/5", "big/6"]) {
      await run("put", key, value);
    }
    const { out } = await run("get", "big/", "--prefix");
    expect(out.length).toBe(6 * (value.length + "big/1\t\n".length));
    const { entries, more } = await json("get", "big/", "--prefix", "--limit", "5");
    expect([entries.length, more]).toEqual([5, true]);
    await run("del", "big/", "--prefix");
  });

  it.each([
    ["get", "k", "--prefix", "--raw"],
    ["get", "k", "--prefix", "--range-end", "l"],
    ["get", "k", "--rev", "0"],
    ["get", "k", "--prefix", "--limit", "many"],
    ["get", "k", "--prefix", "--order", "random"],
    ["get", "k", "--keys-only", "--count-only"],
    ["put", "k", "v", "--ttl", "30"],
    ["put", "k", "v", "--ttl", "30s", "--lease", "1"],
    ["lease", "grant", "60"],
    ["lease", "revoke", "0"],
    ["compact", "now"],
    ["watch", "k", "--count", "0"],
  ])("exits with 2 for invalid arguments: %s %s %s %s %s", async (...args) => {
    const given = args.filter((arg) => arg !== undefined);
    expect(await run(...given)).toMatchObject({ code: 2, out: "" });
  });

  it("rejects an empty range with a one-line error", async () => {
    const { code, err } = await run("get", "b", "--range-end", "a");
    expect({ code, err }).toEqual({
      code: 1,
      err: 'd-engine: --range-end "a" must be greater than "b"\n',
    });
  });
});

describe("delete with a prefix or range", () => {
  it("deletes all keys at one revision and prints the count", async () => {
    await run("put", "d/1", "x");
    const before = await revisionOf("put", "d/2", "x");
    expect(await run("del", "d/", "--prefix")).toMatchObject({ code: 0, out: "deleted 2 keys\n" });
    expect(await revisionOf("put", "after", "x")).toBe(before + 2);
    const none = await run("delete", "d/", "--range-end", "d0", "--json");
    expect(none).toMatchObject({ code: 3, out: '{"deleted":0}\n' });
  });

  it("deletes about 2 MiB per revision with --batches, and no other key", async () => {
    for (const at of [1, 2, 3, 4]) await run("put", `e/${at}`, "v".repeat(900_000));
    const before = await revisionOf("put", "e0", "x");
    expect(await json("del", "e/", "--prefix", "--batches")).toEqual({ deleted: 4 });
    expect(await revisionOf("put", "after", "x")).toBe(before + 3);
    expect(await run("del", "e/", "--prefix", "--batches")).toMatchObject({ code: 3 });
  });
});

describe("compact", () => {
  it("discards history, after which errors name the oldest remaining revision", async () => {
    const first = await revisionOf("put", "c", "1");
    await run("put", "c", "2");
    expect(await run("compact", String(first + 1))).toMatchObject({
      code: 0,
      out: expect.stringMatching(`^ok, the oldest revision is ${first + 1}\nthe directory of `),
    });
    expect((await run("get", "c", "--rev", String(first + 1))).out).toBe("2\n");
    const past = await run("get", "c", "--rev", String(first), "--json");
    expect(past.code).toBe(1);
    expect(JSON.parse(past.err)).toMatchObject({
      error: { code: "COMPACTED", message: expect.stringContaining(` ${first + 1}`) },
    });
    const watch = await run("watch", "c", "--rev", String(first));
    expect(watch.err).toMatch(
      new RegExp(`^d-engine: .*resume with --rev ${first + 1} \\(earlier[^\\n]*\\n$`),
    );
  });
});

describe("lease", () => {
  it("grants, lists, inspects, renews and revokes a lease with its keys", async () => {
    const { id } = await json("lease", "grant", "60s");
    expect((await run("lease", "grant", "1h", "--id", "77")).out).toBe("lease 77, 3600000 ms\n");
    expect((await json("lease", "list")).ids).toEqual([77, id].sort((a, b) => a - b));
    await run("put", "leased/a", "x", "--lease", "77");
    const { keys, ttlMs } = await json("lease", "time-to-live", "77", "--keys");
    expect({ keys, ttlMs }).toEqual({ keys: [{ key: "leased/a" }], ttlMs: 3_600_000 });
    const shown = await run("lease", "time-to-live", "77", "--keys");
    expect(shown.out).toMatch(/^lease 77, \d+ ms left of 3600000 ms\nleased\/a\n$/);
    expect((await run("lease", "keep-alive", "77", "--once")).out).toMatch(/^kept lease 77 alive/);
    expect((await run("lease", "revoke", "77")).out).toBe("revoked lease 77\n");
    expect((await run("get", "leased/a")).code).toBe(3);
    expect((await run("lease", "revoke", String(id), "--json")).code).toBe(0);
  });

  it.each([
    ["revoke", "404"],
    ["time-to-live", "404"],
    ["keep-alive", "404"],
  ])("exits with 3 if the lease does not exist: %s", async (...args) => {
    expect(await run("lease", ...args)).toMatchObject({
      code: 3,
      out: "",
      err: "d-engine: lease 404 not found: it expired, was revoked or never existed\n",
    });
    const { code, out } = await run("lease", ...args, "--json");
    expect({ code, out }).toEqual({ code: 3, out: '{"id":404,"found":false}\n' });
  });

  it("rejects a duplicate lease ID, and a put with an unknown lease", async () => {
    await run("lease", "grant", "60s", "--id", "78");
    expect((await run("lease", "grant", "60s", "--id", "78")).code).toBe(1);
    expect((await run("put", "k", "v", "--lease", "79")).err).toMatch(/^d-engine: .*lease 79/);
    await run("lease", "revoke", "78");
  });

  it("expires a key written with --ttl and reports the deletion to a watch", async () => {
    const made = await revisionOf("put", "brief", "x", "--ttl", "100ms");
    const ended = await run("watch", "brief", "--rev", String(made), "--prev-kv", "--count", "2");
    expect(ended.out).toBe(`put\t${made}\tbrief\tx\ndelete\t${made + 1}\tbrief\t\tx\n`);
  });

  it("expires a key written with --expires-at once that time has passed", async () => {
    await run("put", "old", "x", "--expires-at", "2001-01-01T00:00Z");
    await run("put", "new", "x", "--expires-at", "2999-01-01T00:00Z");
    expect([(await run("get", "old")).code, (await run("get", "new")).code]).toEqual([3, 0]);
  });
});

describe("control and direction characters", () => {
  const text = "a\u009b2J\u202eb\u007f";
  const unsafe = /[\u007f\u009b\u202e]/;

  it("are escaped in JSON, which still parses to what is stored", async () => {
    await run("put", text, text);
    const { out } = await run("get", text, "--json");
    expect(out).not.toMatch(unsafe);
    expect(JSON.parse(out)).toMatchObject({ key: text, value: text });
  });

  it("are escaped in errors", async () => {
    expect((await run("get", "gone\u202e")).err).toBe('d-engine: key "gone\\u202e" not found\n');
  });

  it("are escaped in a node's log", async () => {
    const { io, result } = capture();
    for (const level of [undefined, "warn"] as const) cliLogger(level, io).warn(text);
    await expect.poll(() => result().err.match(/\\u009b2J\\u202e/g)).toHaveLength(2);
  });

  it("are printed unchanged with --raw", async () => {
    await run("put", "raw", text);
    expect((await run("get", "raw", "--raw")).out).toBe(text);
  });
});

describe("watch", () => {
  it("prints changes starting at a revision", async () => {
    const from = await revisionOf("put", "w/a", "1\n2");
    await run("put", "w/a", "3");
    await run("put", "other", "x");
    await run("delete", "w/a");
    const rev = ["--rev", String(from)];
    const all = await run("watch", "w/", "--prefix", ...rev, "--count", "3", "--prev-kv");
    expect(all.out).toBe(
      `put\t${from}\tw/a\t1\\n2\n` +
        `put\t${from + 1}\tw/a\t3\t1\\n2\n` +
        `delete\t${from + 3}\tw/a\t\t3\n`,
    );
    const deletes = await run("watch", "w/a", ...rev, "--only", "delete", "--count", "1");
    expect(deletes.out).toBe(`delete\t${from + 3}\tw/a\n`);
  });

  it("prints one JSON object per change", async () => {
    const from = await revisionOf("put", "wj", "1");
    await run("delete", "wj");
    const args = ["--rev", String(from), "--count", "2", "--prev-kv", "--json"];
    const { out } = await run("watch", "wj", ...args);
    const record = { key: "wj", value: "1", createRevision: from, modRevision: from, version: 1 };
    expect(
      out
        .trimEnd()
        .split("\n")
        .map((line) => JSON.parse(line)),
    ).toEqual([
      { kind: "put", revision: from, ...record },
      { kind: "delete", revision: from + 1, key: "wj", previous: record },
    ]);
  });

  it("prints its starting revision with --progress", async () => {
    await using client = await connect([server.address]);
    const { io, result } = capture();
    const args = ["wp", "--progress", "--count", "1", "-e", server.address];
    const ended = runCli(["watch", ...args], io);
    await expect.poll(() => result().out).toMatch(/^progress\t\d+\n$/);
    const { revision } = await client.put("wp", "x");
    expect(await ended).toBe(0);
    expect(result().out).toBe(`progress\t${revision - 1}\nput\t${revision}\twp\tx\n`);
  });
});

describe("txn", () => {
  it("runs the then or else branch at a single revision", async () => {
    const script = 'missing("t/owner")\n\nput t/owner me\nput t/since now\n\nget t/ --prefix\n';
    const before = await revisionOf("put", "x", "x");
    expect(await txn(script)).toEqual({
      code: 0,
      out: `comparisons held, revision ${before + 1}\nput: ok\nput: ok\n`,
      err: "",
    });
    expect(await txn(script)).toEqual({
      code: 3,
      out:
        `comparisons did not hold, revision ${before + 1}\n` +
        "get: 2 of 2\n  t/owner\tme\n  t/since\tnow\n",
      err: "",
    });
  });

  it("reports a get whose keys could not be returned, and prints the other steps", async () => {
    await run("put", "cut-large", "x".repeat(1 << 20));
    // The first step uses up the limit, and no revision holds the state between the two puts.
    const script = "\nget cut-large\nput cut/a 1\nget cut/ --prefix\nput cut/b 2\n";
    const { code, out, err } = await txn(script);
    expect(code).toBe(0);
    expect(out.split("\n").slice(3)).toEqual(["put: ok", "get: 0 of 1", "put: ok", ""]);
    expect(err).toMatch(/^d-engine: the transaction was applied, but .* 1 MiB/);
    const { results } = JSON.parse((await txn(script, "--json")).out);
    expect(results[2]).toEqual({
      kind: "range",
      revision: expect.any(Number),
      count: 2,
      more: true,
      entries: null,
    });
  });

  it("reads a JSON script from a file and prints a JSON result", async () => {
    const file = join(folder, "script.json");
    writeFileSync(
      file,
      '{"then": [{"kind": "put", "key": "f", "value": {"base64": "AP8="}},\n' +
        '{"kind": "txn", "then": [{"kind": "range", "keys": "f"}]}]}',
    );
    const { revision, ...answer } = await json("txn", file);
    const entry = { key: "f", valueBase64: "AP8=", createRevision: revision };
    expect(answer).toEqual({
      succeeded: true,
      results: [
        { kind: "put" },
        {
          kind: "txn",
          succeeded: true,
          results: [
            {
              kind: "range",
              revision,
              count: 1,
              more: false,
              entries: [{ ...entry, modRevision: revision, version: 1 }],
            },
          ],
        },
      ],
    });
  });

  it.each([
    { script: "\nput a", says: "line 2: missing required argument 'value'" },
    {
      script: '{"if": [{"key": "k",\n"version": "x"}]}',
      says: "line 1: a transaction's condition",
    },
    { script: '{"if": [\n{"key": "k", "size": 1}]}', says: "line 2: a transaction's condition" },
    { script: "\ufffd".repeat(1), says: "line 1: expected a comparison" },
  ])("reports the invalid line: $says", async ({ script, says }) => {
    const { code, err } = await txn(script);
    expect(code).toBe(1);
    expect(err.startsWith(`d-engine: ${says}`), err).toBe(true);
    expect(err.trimEnd().includes("\n")).toBe(false);
  });

  it("reports a missing script file in one line", async () => {
    const { code, err } = await run("txn", join(folder, "absent"));
    expect(code).toBe(1);
    expect(err).toMatch(/^d-engine: [^\n]*absent[^\n]* cannot be read [^\n]*\n$/);
  });
});

async function txn(script: string, ...args: readonly string[]) {
  const { io, result } = capture(script);
  const code = await runCli(["txn", ...args, "--endpoints", server.address], io);
  const { out, err } = result();
  return { code, out, err };
}

async function run(...args: readonly string[]) {
  const { io, result } = capture();
  const code = await runCli([...args, "--endpoints", server.address], io);
  const { out, err } = result();
  return { code, out, err };
}

async function json(...args: readonly string[]) {
  return JSON.parse((await run(...args, "--json")).out);
}

async function revisionOf(...args: readonly string[]): Promise<number> {
  return (await json(...args)).revision;
}
