// @group interop
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { EmbeddedEngine } from "../../../src/index.ts";
import { client, create, toBinary } from "../../../src/wire/proto/index.ts";
import { Authority, hasOpenssl } from "../../../test/server/certificates.ts";
import { grpcFrame } from "../../../test/server/raw-socket.ts";
import { isOnPath, reportSkipped } from "./foreign-client.ts";

const isThere = isOnPath("nghttp") && isOnPath("h2load");
if (!isThere) reportSkipped("nghttp2", "no nghttp (Debian: nghttp2-client)");

const run = promisify(execFile);
const value = Buffer.alloc(2 ** 20, "0123456789");
const insert = (key: string, bytes: Uint8Array) => ({
  command: {
    operation: { case: "insert" as const, value: { key: Buffer.from(key), value: bytes } },
  },
});
const requests = {
  put: toBinary(
    client.ClientWriteRequestSchema,
    create(client.ClientWriteRequestSchema, insert("small", Buffer.from("v"))),
  ),
  putLarge: toBinary(
    client.ClientWriteRequestSchema,
    create(client.ClientWriteRequestSchema, insert("large", value)),
  ),
  read: toBinary(
    client.ClientReadRequestSchema,
    create(client.ClientReadRequestSchema, { keys: [Buffer.from("large")] }),
  ),
  watch: toBinary(
    client.WatchRequestSchema,
    create(client.WatchRequestSchema, { key: Buffer.from("small") }),
  ),
};
const methods = {
  put: "HandleClientWrite",
  putLarge: "HandleClientWrite",
  read: "HandleClientRead",
  watch: "Watch",
};

describe.skipIf(!isThere).each(hasOpenssl ? ["http", "https"] : ["http"])(
  "nghttp2 over %s",
  (scheme) => {
    let directory: string;
    let engine: EmbeddedEngine;
    beforeAll(async () => {
      directory = mkdtempSync(join(tmpdir(), "interop-nghttp2-"));
      for (const [name, message] of Object.entries(requests)) {
        writeFileSync(join(directory, name), grpcFrame(message));
      }
      const issued =
        scheme === "https" ? new Authority(directory).issue("node", "IP:127.0.0.1") : undefined;
      engine = await EmbeddedEngine.start({
        dataDir: join(directory, "data"),
        listen: "127.0.0.1:0",
        headerBytesMax: 2 ** 16,
        ...(issued && { tlsCert: issued.certFile, tlsKey: issued.keyFile }),
      });
      await engine.waitReady();
    });
    afterAll(async () => {
      await engine?.close();
      rmSync(directory, { recursive: true, force: true });
    });

    const call = async (program: string, request: keyof typeof requests, ...flags: string[]) => {
      const headers = ["content-type: application/grpc", "te: trailers"].flatMap((each) => [
        "-H",
        each,
      ]);
      const url = `${scheme}://${engine.address}/d_engine.client.RaftClientService/${methods[request]}`;
      const args = [...headers, "-d", join(directory, request), ...flags, url];
      const options = { encoding: "latin1", timeout: 30_000, maxBuffer: 2 ** 24 } as const;
      return (await run(program, args, options)).stdout;
    };

    it.each([
      { name: "a small write", request: "put", flags: [], status: 0 },
      { name: "padded frames", request: "put", flags: ["--padding=255"], status: 0 },
      {
        name: "headers split across CONTINUATION frames",
        request: "put",
        flags: ["--continuation"],
        status: 0,
      },
      {
        name: "a header table size of zero",
        request: "put",
        flags: ["--header-table-size=0"],
        status: 0,
      },
      { name: "a 1 MiB write", request: "putLarge", flags: [], status: 0 },
      { name: "a deadline", request: "watch", flags: ["-H", "grpc-timeout: 100m"], status: 4 },
    ] as const)("receives status $status for $name", async ({ request, flags, status }) => {
      expect(await call("nghttp", request, "-v", ...flags)).toContain(`grpc-status: ${status}\n`);
    });

    it("reads 1 MiB through small flow-control windows", async () => {
      await engine.client().put("large", value);
      const windows = ["--window-bits=10", "--connection-window-bits=16"];
      expect(await call("nghttp", "read", ...windows)).toContain(value.toString("latin1"));
    });

    it("makes thousands of calls over a few connections", async () => {
      const output = await call("h2load", "put", "-n2000", "-c4", "-m50");
      expect(output).toContain("2000 succeeded, 0 failed, 0 errored, 0 timeout");
    });
  },
);
