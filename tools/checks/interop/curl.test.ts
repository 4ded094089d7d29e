// @group interop
import { execFile, execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { EmbeddedEngine } from "../../../src/index.ts";
import { Authority, hasOpenssl } from "../../../test/server/certificates.ts";
import { grpcFrame } from "../../../test/server/raw-socket.ts";
import { isOnPath, reportSkipped } from "./foreign-client.ts";

const isThere = isOnPath("curl") && /\bHTTP2\b/.test(execFileSync("curl", ["-V"]).toString());
if (!isThere) reportSkipped("curl", "no curl with HTTP/2");

const WRITE = "/d_engine.client.RaftClientService/HandleClientWrite";
const putKV = Buffer.from("12080a060a016b120176", "hex");

describe.skipIf(!isThere)("curl", () => {
  let directory: string;
  let authority: Authority | undefined;
  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), "interop-curl-"));
    if (hasOpenssl) authority = new Authority(directory);
    writeFileSync(join(directory, "put"), grpcFrame(putKV));
  });
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  it.each(hasOpenssl ? [false, true] : [false])("writes a key (TLS: %s)", async (isEncrypted) => {
    const place = join(directory, `tls-${isEncrypted}`);
    const issued = isEncrypted ? authority?.issue("node", "IP:127.0.0.1") : undefined;
    await using engine = await EmbeddedEngine.start({
      dataDir: place,
      listen: "127.0.0.1:0",
      ...(issued && { tlsCert: issued.certFile, tlsKey: issued.keyFile }),
    });
    await engine.waitReady();
    const url = `${isEncrypted ? "https" : "http"}://${engine.address}${WRITE}`;
    const how = isEncrypted
      ? ["--http2", "--cacert", authority?.caFile ?? ""]
      : ["--http2-prior-knowledge"];
    const headers = ["-H", "content-type: application/grpc", "-H", "te: trailers"];
    const body = ["--data-binary", `@${join(directory, "put")}`, "-o", join(directory, "answer")];
    const args = ["-sS", "--max-time", "20", "-D", "-", ...how, ...headers, ...body, url];
    const { stdout } = await promisify(execFile)("curl", args);
    expect(stdout).toMatch(/^HTTP\/2 200.*\ngrpc-status: 0\r?\n/s);
    expect(await engine.client().getString("k")).toBe("v");
  });
});
