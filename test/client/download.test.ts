// @group processes
import { createHash } from "node:crypto";
import { Server, ServerCredentials, type ServerWritableStream, status } from "@grpc/grpc-js";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import type { ClusterAdmin } from "../../src/client/api/admin/cluster-admin.ts";
import { connectAdmin } from "../../src/client/remote/admin/remote-admin.ts";
import { admin, create, toBinary } from "../../src/wire/proto/index.ts";
import { pathOf } from "../../src/wire/rpc/method-path.ts";

type Call = ServerWritableStream<Buffer, Buffer>;

let node: Server;
let client: ClusterAdmin;
/** The fake node's handler for a download request. */
let answer: (call: Call) => void;

beforeEach(async () => {
  node = new Server();
  const asIs = (bytes: Buffer): Buffer => bytes;
  const method = {
    path: pathOf(admin.AdminService.method.downloadSnapshot),
    requestStream: false,
    responseStream: true,
    requestSerialize: asIs,
    requestDeserialize: asIs,
    responseSerialize: asIs,
    responseDeserialize: asIs,
  };
  node.addService({ download: method }, { download: (call: Call) => answer(call) });
  const port = await new Promise<number>((resolve, reject) =>
    node.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    ),
  );
  client = connectAdmin([`127.0.0.1:${port}`]);
});
afterEach(async () => {
  await client.close();
  node.forceShutdown();
});

/** More chunks than the client reads ahead. */
const pieces = Array.from({ length: 200 }, (_, at) => Buffer.alloc(1_000, at));
const file = Buffer.concat(pieces);

function pieceOf(piece: Parameters<typeof create<typeof admin.SnapshotPieceSchema>>[1]): Buffer {
  return Buffer.from(toBinary(admin.SnapshotPieceSchema, create(admin.SnapshotPieceSchema, piece)));
}

function begin(call: Call): void {
  const checksum = createHash("sha256").update(file).digest();
  const lastIncluded = { term: 1n, index: 9n };
  call.write(pieceOf({ snapshot: { lastIncluded, checksum, bytes: BigInt(file.length) } }));
}

describe("a snapshot download", () => {
  it("yields the whole file and its closing checksum to a slow consumer", async () => {
    answer = (call) => {
      begin(call);
      for (const data of pieces) call.write(pieceOf({ data }));
      call.end();
    };
    const taken: Uint8Array[] = [];
    for await (const piece of client.downloadSnapshot()) {
      taken.push(piece);
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(taken).toHaveLength(pieces.length + 1);
    expect(Buffer.concat(taken.slice(0, -1)).equals(file)).toBe(true);
  });

  it.each([
    { name: "right", of: pieces[0], code: undefined },
    { name: "wrong", of: pieces[1], code: "DATA_CORRUPTION" },
    { name: "missing", of: undefined, code: "INVALID_RESPONSE" },
  ])("checks a checksum after the data that is $name", async ({ of, code }) => {
    answer = (call) => {
      const lastIncluded = { term: 1n, index: 9n };
      const checksum = of && createHash("sha256").update(of).digest();
      call.write(pieceOf({ snapshot: { lastIncluded } }));
      call.write(pieceOf({ data: pieces[0] as Buffer }));
      if (checksum) call.write(pieceOf({ snapshot: { lastIncluded, checksum } }));
      call.end();
    };
    const download = client.downloadSnapshot()[Symbol.asyncIterator]();
    await download.next();
    const seal = await download.next().catch((error: unknown) => error);
    expect(seal).toMatchObject(code === undefined ? { done: false } : { code });
  });

  it("fails instead of ending normally when the node aborts it", async () => {
    answer = (call) => {
      begin(call);
      call.write(pieceOf({ data: pieces[0] as Buffer }), () =>
        call.emit("error", { code: status.UNAVAILABLE, details: "closing" }),
      );
    };
    const download = client.downloadSnapshot()[Symbol.asyncIterator]();
    expect((await download.next()).value).toHaveLength(1_000);
    await expect(download.next()).rejects.toMatchObject({ code: "CLUSTER_UNAVAILABLE" });
  });

  it("rejects with the abort reason and cancels the call on the node", async () => {
    const canceled = new Promise((resolve) => {
      answer = (call) => {
        call.on("cancelled", () => resolve("canceled"));
        begin(call);
        call.write(pieceOf({ data: pieces[0] as Buffer }));
      };
    });
    const abort = new AbortController();
    const download = client.downloadSnapshot({ signal: abort.signal })[Symbol.asyncIterator]();
    await download.next();
    const next = download.next();
    abort.abort(new Error("enough"));
    await expect(next).rejects.toThrow("enough");
    expect(await canceled).toBe("canceled");
  });
});
