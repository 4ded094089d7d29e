import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, it, onTestFinished } from "vitest";

const root = join(import.meta.dirname, "../../..");

/** Runs a program in `folder`, where `d-engine` resolves to the all-in-one or workspace package. */
function run(folder: string, body: string): Promise<{ stdout: string; stderr: string }> {
  const dataDir = mkdtempSync(join(tmpdir(), "grpc-library-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }));
  const program = `
    import { createRequire } from "node:module";
    import { EmbeddedEngine } from "d-engine";
    import { channelSecurity, connect, GrpcCalls } from "d-engine/client";
    const modules = createRequire(import.meta.url).cache;
    const isLoaded = () => Object.keys(modules).some((path) => /[\\\\/]grpc-js\\b/.test(path));
    const config = { dataDir: ${JSON.stringify(dataDir)}, listen: "127.0.0.1:0" };
    ${body}`;
  const args = ["--input-type=module", "--eval", program];
  return promisify(execFile)(process.execPath, args, { cwd: join(root, folder) });
}

describe.each([
  { name: "the single package", folder: "." },
  { name: "the separate packages", folder: "packages/d-engine" },
])("@grpc/grpc-js in $name", ({ folder }) => {
  it("is loaded only by the deprecated GrpcCalls, which still works", async () => {
    const { stdout } = await run(
      folder,
      `const engine = await EmbeddedEngine.start(config);
      const client = await connect([engine.address]);
      await client.put("k", "v");
      console.log(isLoaded());
      const calls = new GrpcCalls(engine.address, channelSecurity(undefined, engine.address), {});
      const path = "/grpc.health.v1.Health/Check";
      const response = await new Promise((done) => calls.ask({ path }, new Uint8Array(0), done));
      console.log(isLoaded(), [...response].join());
      calls.close();
      await client.close();
      await engine.close();`,
    );
    // 8,1 encodes the status SERVING.
    expect(stdout).toBe("false\ntrue 8,1\n");
  });
});

it('accepts grpcFraming "library", warns once on each side, and uses our own stack', async () => {
  const { stdout, stderr } = await run(
    ".",
    `const quiet = () => undefined;
    const logger = { debug: quiet, info: quiet, warn: console.log, error: console.log };
    const grpcFraming = "library";
    const engine = await EmbeddedEngine.start({ ...config, grpcFraming, logger });
    for (const key of ["a", "b"]) {
      const client = await connect([engine.address], { grpcFraming });
      await client.put(key, "v");
      await client.close();
    }
    await engine.close();
    console.log("loaded:", isLoaded());`,
  );
  expect(stdout.match(/grpc_framing = "library" has no effect/g)).toHaveLength(1);
  expect(stderr.match(/\[D_ENGINE_GRPC_FRAMING\]/g)).toHaveLength(1);
  expect(stdout).toContain("loaded: false");
});
