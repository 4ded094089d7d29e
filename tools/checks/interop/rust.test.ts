// @group interop
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { Authority, hasOpenssl } from "../../../test/server/certificates.ts";
import { checkWire } from "./check-wire.ts";
import { isOnPath, reportSkipped, runTool } from "./foreign-client.ts";

const root = join(import.meta.dirname, "..", "..", "..");
const target = join(root, ".tmp/interop-rust");
const program = join(target, "debug/interop");
const buildMs = 1_800_000;
const isThere = isOnPath("cargo");
if (!isThere) reportSkipped("Rust", "needs cargo");

describe.skipIf(!isThere)("a Rust client generated from the .proto files", () => {
  let folder: string;
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), "interop-rust-"));
    const options = { cwd: join(import.meta.dirname, "rust"), timeoutMs: buildMs };
    runTool("cargo", ["build", "--locked", "--quiet", "--target-dir", target], options);
  }, buildMs);
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  it("passes the wire protocol checks", async () => {
    expect(await checkWire([program], join(folder, "plain"), undefined)).toHaveLength(5);
  });

  it.runIf(hasOpenssl)("passes the wire protocol checks over TLS", async () => {
    const authority = new Authority(folder);
    expect(await checkWire([program], join(folder, "encrypted"), authority)).toHaveLength(5);
  });
});
