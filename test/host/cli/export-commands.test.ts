// @group processes
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import type { CliIo } from "../../../src/cli/cli-io.ts";
import { runCli } from "../../../src/cli/run-cli.ts";
import { importKeys } from "../../../src/index.ts";
import { freePort } from "../../../tools/harness/index.ts";
import { capture } from "../captured-io.ts";
import { readyEngine, temporaryDirectory } from "../engine-in.ts";
import { lineOf } from "../export-tools.ts";

async function run(args: readonly string[], stdin = "", streams: Partial<CliIo> = {}) {
  const { io, result } = capture(stdin);
  const code = await runCli(args, { ...io, ...streams });
  return { code, ...result() };
}

async function server(config: Parameters<typeof readyEngine>[0] = {}) {
  const listen = `127.0.0.1:${await freePort()}`;
  const engine = await readyEngine({ listen, ...config });
  return { engine, client: engine.client(), at: ["--endpoints", listen] };
}

describe("export and import", () => {
  it("copy a prefix through a pipe or a file", async () => {
    const [source, target] = [await server(), await server()];
    for (const key of ["a/1", "a/2", "b"]) await source.client.put(key, "old");
    await target.client.put("a/1", "live");
    const { out } = await run(["export", "a/", ...source.at]);
    const kept = await run(["import", "-", "--keep-existing", ...target.at], out);
    expect(kept).toMatchObject({ code: 0, out: "ok, 1 key written, 1 left alone\n" });
    const file = join(temporaryDirectory(), "all.jsonl");
    const exported = await run(["export", "--output", file, "--json", ...source.at]);
    expect(JSON.parse(exported.out)).toEqual({ file, revision: 3, keys: 3, leased: 0 });
    expect((await run(["import", file, ...target.at])).out).toBe("ok, 3 keys written\n");
    expect(await target.client.getString("a/1")).toBe("old");
  });

  it("read a point of the backups, or a backup file", async () => {
    const backupTo = temporaryDirectory();
    expect((await run(["export", "--from", backupTo])).code).toBe(3);
    const { engine, client, at } = await server({ backupTo });
    await client.put("a", "1");
    await engine.admin.backUp();
    await client.put("a", "2");
    await client.put("a", "3");
    await engine.admin.backUp();
    const file = join(temporaryDirectory(), "backup");
    await run(["snapshot", "save", file, ...at]);
    expect((await run(["export", "--from", backupTo, "--until", "2"])).out).toContain(
      '"value":"2"',
    );
    expect((await run(["export", "--from", file])).out).toContain('"value":"3"');
    expect((await run(["export", "--from", backupTo, "--cluster", "nobody"])).err).toContain(
      "nobody",
    );
    expect((await run(["export", "--from", file, "--until", "2"])).code).toBe(1);
    expect((await run(["export", "--until", "2", ...at])).code).toBe(2);
    expect((await run(["export", "--from", file, ...at])).code).toBe(2);
  });

  it("exit with 1 if nothing was imported, and with 4 if a part was", async () => {
    const { at } = await server();
    const lines = Array.from({ length: 1_001 }, (_, n) => lineOf({ key: `k${n}`, value: "" }));
    const [file, text] = [join(temporaryDirectory(), "bad.jsonl"), `${lines.join("")}oops`];
    expect(await run(["import", file, ...at])).toMatchObject({
      code: 1,
      err: expect.stringContaining("no such file"),
    });
    writeFileSync(file, text);
    expect(await run(["import", file, ...at])).toMatchObject({
      code: 1,
      err: expect.stringContaining("line 1002"),
    });
    expect(await run(["import", "-", ...at], text)).toMatchObject({
      code: 4,
      err: expect.stringMatching(/incomplete: line 1002 .*lines before line 1001 are imported/),
    });
  });
});

describe.each([
  { args: ["scan"] },
  { args: ["scan", "--json"] },
  { args: ["get", "", "--prefix", "--json"] },
])("$args", ({ args }) => {
  async function filled() {
    const { client, at } = await server();
    const value = "v".repeat(500_000);
    await importKeys(
      client,
      Array.from({ length: 12 }, (_, n) => lineOf({ key: `k${n}`, value })),
    );
    return { client, command: [...args, ...at] };
  }

  it("prints each page before it reads the next", async () => {
    const { command } = await filled();
    let out = "";
    const sizes: number[] = [];
    await run(command, "", {
      out: (text) => {
        out += text;
      },
      flushed: async () => void sizes.push(out.length),
    });
    expect(sizes[0]).toBeGreaterThan(0);
    expect(sizes[0]).toBeLessThan(5_000_000);
    expect(
      args.includes("--json") ? JSON.parse(out).entries : out.trimEnd().split("\n"),
    ).toHaveLength(12);
  });

  it("fails, and points to export, if the history does not last", async () => {
    const { client, command } = await filled();
    const flushed = async () => client.compact((await client.put("later", "")).revision);
    const { code, err } = await run(command, "", { flushed });
    expect([code, err]).toEqual([1, expect.stringContaining("d-engine export")]);
  });
});
