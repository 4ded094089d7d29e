// @group interop
import { execFile, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { EmbeddedEngine } from "../../../src/index.ts";
import { Authority, hasOpenssl } from "../../../test/server/certificates.ts";
import { freePort } from "../../harness/index.ts";
import { reportSkipped, runTool } from "./foreign-client.ts";

const module = join(import.meta.dirname, "h2spec");
const hasGo = spawnSync("go", ["mod", "download"], { cwd: module, timeout: 120_000 }).status === 0;
if (!hasGo) reportSkipped("h2spec", "needs Go 1.26 or later that can download modules");

describe.skipIf(!hasGo)("h2spec", () => {
  let directory: string;
  let program: string;
  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), "interop-h2spec-"));
    program = join(directory, "h2spec");
    const args = ["build", "-o", program, "github.com/summerwind/h2spec/cmd/h2spec"];
    runTool("go", args, { cwd: module, timeoutMs: 300_000 });
  }, 320_000);
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  it.each([
    { etcd: false, hasTls: false },
    { etcd: true, hasTls: false },
    ...(hasOpenssl ? [false, true].map((etcd) => ({ etcd, hasTls: true })) : []),
  ])("passes every test (etcd gateway: $etcd, TLS: $hasTls)", async ({ etcd, hasTls }) => {
    const issued = hasTls ? new Authority(directory).issue("node", "IP:127.0.0.1") : undefined;
    await using engine = await EmbeddedEngine.start({
      dataDir: join(directory, `${etcd}-${hasTls}`),
      listen: `127.0.0.1:${await freePort()}`,
      etcd,
      ...(issued && { tlsCert: issued.certFile, tlsKey: issued.keyFile }),
    });
    const port = engine.address?.split(":")[1] ?? "";
    const args = ["-h", "127.0.0.1", "-p", port, "-o", "10", ...(hasTls ? ["-t", "-k"] : [])];
    // h2spec exits with 1 if a test fails; its report says which.
    const report = await new Promise<string>((resolve) => {
      execFile(program, args, (_error, stdout, stderr) => resolve(stdout + stderr));
    });
    const summary = report.slice(report.search(/^(Failures|Finished)/m));
    // As with etcd, there is no limit on streams for h2spec to exceed.
    const skipped = etcd ? 1 : 0;
    expect(summary).toContain(`145 tests, ${145 - skipped} passed, ${skipped} skipped, 0 failed`);
  });
});
