import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { Authority, hasOpenssl } from "../../../packages/server/test/certificates.js";
import { checkWire } from "./check-wire.js";
import { tellSkipped } from "./foreign-client.js";

const root = join(import.meta.dirname, "..", "..", "..");
const program = join(root, ".tmp/interop-rust/debug/interop");
const isThere = existsSync(program);
if (!isThere) tellSkipped("Rust", "`npm run interop:rust` compiles it, which takes minutes");

describe.skipIf(!isThere)("a Rust client made from the proto files alone", () => {
  let folder: string;
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), "interop-rust-"));
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  it("finds nothing amiss with its connection", async () => {
    expect(await checkWire([program], join(folder, "plain"), undefined)).toHaveLength(5);
  });

  it.runIf(hasOpenssl)("finds nothing amiss with its connection over TLS", async () => {
    const authority = new Authority(folder);
    expect(await checkWire([program], join(folder, "encrypted"), authority)).toHaveLength(5);
  });
});
