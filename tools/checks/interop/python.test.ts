// @group interop
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { Authority, hasOpenssl } from "../../../test/server/certificates.ts";
import { checkWire } from "./check-wire.ts";
import { isOnPath, reportSkipped, runClient, runTool } from "./foreign-client.ts";
import { ThreeNodes } from "./three-nodes.ts";

const root = join(import.meta.dirname, "..", "..", "..");
const protoRoot = join(root, "packages/proto/proto");
const sources = ["error", "common", "client/client_api", "server/storage", "server/cluster"];

/** A Python with gRPC. Distribution packages are visible only to the system's Python. */
const python = ["python3", "/usr/bin/python3"].find(
  (name) => spawnSync(name, ["-c", "import grpc, google.protobuf"]).status === 0,
);
const plugin = "grpc_python_plugin";
const missing =
  python === undefined
    ? "no python3 with grpcio (Debian: python3-grpcio, python3-protobuf)"
    : ["protoc", plugin].some((name) => !isOnPath(name))
      ? `no protoc with ${plugin} (Debian: protobuf-compiler, protobuf-compiler-grpc)`
      : undefined;
if (missing !== undefined) reportSkipped("Python", missing);

describe.skipIf(missing !== undefined)("a Python client generated from the .proto files", () => {
  let folder: string;
  let cluster: ThreeNodes;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "interop-python-"));
    generate(join(folder, "stubs"));
    cluster = await ThreeNodes.start(root, join(folder, "data"));
  }, 90_000);

  afterAll(async () => {
    await cluster?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  const main = join(import.meta.dirname, "python/main.py");
  const env = () => ({ PYTHONPATH: join(folder, "stubs"), PYTHONDONTWRITEBYTECODE: "1" });

  /** Runs the client with a follower as its first endpoint. */
  const run = async (...flags: string[]) =>
    runClient(python!, [main, ...flags, (await cluster.followersFirst()).join(",")], {
      env: env(),
      timeoutMs: 120_000,
    });

  it("passes the API checks when it first connects to a follower", async () => {
    expect((await run()).length).toBeGreaterThanOrEqual(27);
  }, 150_000);

  it.runIf(hasOpenssl)("passes the wire protocol checks over TLS", async () => {
    const authority = new Authority(folder);
    expect(await checkWire([python!, main], join(folder, "one"), authority, env())).toHaveLength(5);
  });

  it("finds every acknowledged write and keeps working after the leader is killed", async () => {
    await cluster.killLeader();
    expect(await run("--after-failover")).toHaveLength(2);
  }, 150_000);
});

function generate(out: string): void {
  mkdirSync(out);
  const compile = (include: string, files: readonly string[]): void => {
    const args = ["-I", include, `--python_out=${out}`, `--grpc_python_out=${out}`];
    const to = `--plugin=protoc-gen-grpc_python=${whereIs(plugin)}`;
    runTool("protoc", [...args, to, ...files], { timeoutMs: 30_000 });
  };
  const files = sources.map((name) => `${name}.proto`);
  compile(protoRoot, files);
  // Compile from its own folder, because the grpc package would shadow `grpc.health.v1`.
  compile(join(protoRoot, "grpc/health/v1"), ["health.proto"]);
}

function whereIs(name: string): string {
  return runTool("sh", ["-c", `command -v "${name}"`], { timeoutMs: 5_000 }).trim();
}
