import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { EmbeddedEngine } from "../embedded-engine.ts";
import { loadConfig } from "./load-config.ts";

let folder: string;
let file: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "load-config-"));
  file = join(folder, "n.toml");
  writeFileSync(file, "[cluster]\nnode_id = 7\n[raft.election]\nelection_timeout_ms = 2000\n");
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

describe("loadConfig", () => {
  it("reads only the sources that are passed in", () => {
    expect(loadConfig()).toEqual({ dataDir: "./data" });
  });

  // Node.js 20 gives these names for the lines of a file in `--env-file`.
  it.each([
    { name: "a byte order mark", before: "\ufeff" },
    { name: "a tab", before: "\t" },
    { name: "a line of spaces", before: "\n" },
    { name: "a mark and a comment", before: "\ufeff# backups\n" },
    { name: "a line of spaces and export", before: "\nexport " },
  ])("reads a variable after $name", ({ before }) => {
    const environment = {
      [`${before}D_ENGINE__BACKUP__TO`]: "s3://vault/shop",
      [`${before}CONFIG_PATH`]: file,
    };
    expect(loadConfig({ environment })).toMatchObject({ backupTo: "s3://vault/shop", nodeId: 7 });
  });

  it("prefers a variable with the exact name, and ignores one that is commented out", () => {
    const environment = {
      D_ENGINE__CLUSTER__NODE_ID: "8",
      "\ufeffD_ENGINE__CLUSTER__NODE_ID": "9",
      "\ufeff# D_ENGINE__BACKUP__TO": "s3://vault/shop",
    };
    expect(loadConfig({ environment })).toEqual({ dataDir: "./data", nodeId: 8 });
  });

  it("returns the explicit settings, with later sources overriding earlier ones", () => {
    const environment = { D_ENGINE__CLUSTER__NODE_ID: "8", CONFIG_PATH: file, HOME: "/" };
    expect(loadConfig({ file })).toEqual({
      dataDir: "./data",
      nodeId: 7,
      electionTimeoutMs: 2000,
    });
    expect(loadConfig({ environment, overrides: { electionTimeoutMs: 3000 } })).toEqual({
      dataDir: "./data",
      nodeId: 8,
      electionTimeoutMs: 3000,
    });
  });

  it("prefers the file option to CONFIG_PATH", () => {
    const environment = { CONFIG_PATH: "/nowhere" };
    expect(loadConfig({ file, environment }).nodeId).toBe(7);
    expect(() => loadConfig({ environment })).toThrow("(/nowhere) cannot be read");
    expect(loadConfig({ environment: { CONFIG_PATH: "" } })).toEqual({ dataDir: "./data" });
  });

  it("returns a configuration that starts an engine", async () => {
    const config = loadConfig({ file, overrides: { dataDir: join(folder, "data"), nodeId: 1 } });
    await using engine = await EmbeddedEngine.start(config);
    await engine.waitReady({ timeoutMs: 10_000 });
    expect(engine.identity.nodeId).toBe(1);
  });
});
