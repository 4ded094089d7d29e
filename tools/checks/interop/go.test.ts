// @group interop
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { Authority, hasOpenssl } from "../../../test/server/certificates.ts";
import { checkWire } from "./check-wire.ts";
import { isOnPath, reportSkipped, runClient, runTool } from "./foreign-client.ts";
import { ThreeNodes } from "./three-nodes.ts";

const root = join(import.meta.dirname, "..", "..", "..");
const protoRoot = join(root, "packages/proto/proto");
/** Where Debian installs Go package sources, so nothing needs downloading. */
const systemGoPath = "/usr/share/gocode";

const absent = ["go", "protoc"].find((name) => !isOnPath(name));
const missing =
  absent !== undefined
    ? `no ${absent} (Debian: golang-go, protobuf-compiler)`
    : ["google.golang.org/grpc", "google.golang.org/protobuf"].every((name) =>
          existsSync(join(systemGoPath, "src", name)),
        )
      ? undefined
      : "no gRPC sources (Debian: golang-google-grpc-dev, golang-google-protobuf-dev)";
if (missing !== undefined) reportSkipped("Go", missing);

describe.skipIf(missing !== undefined)("a Go client generated from the .proto files", () => {
  let folder: string;
  let cluster: ThreeNodes;
  let program: string;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "interop-go-"));
    program = build(folder);
    cluster = await ThreeNodes.start(root, join(folder, "data"));
  }, 300_000); // the first run compiles gRPC itself

  afterAll(async () => {
    await cluster?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  it("passes the API checks when it first connects to a follower", async () => {
    const endpoints = (await cluster.followersFirst()).join(",");
    expect(runClient(program, [endpoints], { timeoutMs: 60_000 })).toHaveLength(7);
  });

  it("passes the wire protocol checks", async () => {
    expect(await checkWire([program], join(folder, "plain"), undefined)).toHaveLength(5);
  });

  it.runIf(hasOpenssl)("passes the wire protocol checks over TLS", async () => {
    const authority = new Authority(folder);
    expect(await checkWire([program], join(folder, "encrypted"), authority)).toHaveLength(5);
  });
});

/**
 * Generates the stubs and compiles the client in GOPATH mode. Also builds the generators from
 * source, because the binary that Debian may install does not support optional fields.
 */
function build(folder: string): string {
  const sources = join(folder, "go/src");
  const program = join(folder, "client");
  mkdirSync(sources, { recursive: true });
  const env = { GO111MODULE: "off", GOPATH: `${join(folder, "go")}:${systemGoPath}`, GOFLAGS: "" };
  const compile = (out: string, name: string): void => {
    runTool("go", ["build", "-o", out, name], { env, cwd: sources, timeoutMs: 270_000 });
  };
  const generators = ["protobuf/cmd/protoc-gen-go", "grpc/cmd/protoc-gen-go-grpc"].map((name) => {
    const generator = join(folder, basename(name));
    compile(generator, `google.golang.org/${name}`);
    return `--plugin=${generator}`;
  });
  const out = [...generators, `--go_out=${sources}`, `--go-grpc_out=${sources}`];
  const files = ["error.proto", "client/client_api.proto"];
  // Each file is a separate Go package, and older plugins accept only one package per run.
  for (const file of files) {
    runTool("protoc", ["-I", protoRoot, ...out, file], { timeoutMs: 30_000 });
  }
  symlinkSync(join(import.meta.dirname, "go"), join(sources, "interop"));
  compile(program, "interop");
  return program;
}
