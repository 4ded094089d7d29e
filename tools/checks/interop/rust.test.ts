import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { Authority, hasOpenssl } from "../../../packages/server/test/certificates.js";
import { checkWire } from "./check-wire.js";
import { reportSkipped } from "./foreign-client.js";

const root = join(import.meta.dirname, "..", "..", "..");
const program = join(root, ".tmp/interop-rust/debug/interop");
const isThere = existsSync(program);
if (!isThere) reportSkipped("Rust", "build it with `npm run interop:rust` (several minutes)");

describe.skipIf(!isThere)("a Rust client generated from the .proto files", () => {
  let folder: string;
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), "interop-rust-"));
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  it("passes the wire protocol checks", async () => {
    expect(await checkWire([program], join(folder, "plain"), undefined)).toHaveLength(5);
  });

  it.runIf(hasOpenssl)("passes the wire protocol checks over TLS", async () => {
    const authority = new Authority(folder);
    expect(await checkWire([program], join(folder, "encrypted"), authority)).toHaveLength(5);
  });
});
