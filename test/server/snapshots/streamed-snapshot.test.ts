// @group processes
import { createHash, randomBytes } from "node:crypto";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { EngineError } from "../../../src/base/errors.ts";
import { EmbeddedClient } from "../../../src/member/node/clients/embedded-client.ts";
import type { KvNode } from "../../../src/member/node/kv-node/kv-node.ts";
import type { ServedCall } from "../../../src/member/node/streams/served-call.ts";
import { downloadSnapshot } from "../../../src/member/server/services/download-snapshot.ts";
import { resolveSettings } from "../../../src/member/server/settings/options.ts";
import { startKvNode } from "../../../src/member/server/start-kv-node.ts";
import { admin, create, fromBinary, toBinary } from "../../../src/wire/proto/index.ts";
import { leading } from "../repair/offline-node.ts";
import { withDirectory } from "../repair/stored-files.ts";

const sha256 = (bytes: Uint8Array) => createHash("sha256").update(bytes).digest("hex");
const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");
const whole = (pieces: AsyncIterable<Uint8Array>) => buffer(Readable.from(pieces));

/** Runs `use` on a node with pages, and checks that it has written no snapshot file. */
function withPagedNode(use: (node: KvNode) => Promise<void>): Promise<void> {
  return withDirectory(new Map(), async (dataDir) => {
    const { node } = await startKvNode(dataDir, resolveSettings({}));
    await leading(node.driver);
    await use(node).finally(() => node.driver.close());
    expect(readdirSync(join(dataDir, "snapshots"))).toEqual([]);
  });
}

async function write(node: KvNode, keys: number): Promise<void> {
  const client = new EmbeddedClient(node);
  const put = (_: unknown, at: number) => client.put(`key/${at}`, randomBytes(6_000));
  await Promise.all(Array.from({ length: keys }, put));
}

describe("the snapshot for another member", () => {
  it("has the same bytes at any position, whatever is written meanwhile", () =>
    withPagedNode(async (node) => {
      // Both the keys and the history are long enough for a bookmark.
      await write(node, 800);
      await write(node, 800);
      const file = await node.driver.openSnapshot();
      await write(node, 10);
      const bytes = await whole(file.pieces(100_000));
      expect([sha256(bytes), bytes.length]).toEqual([hex(file.label.checksum), file.label.bytes]);
      const readsAlike = async (at: number, length: number): Promise<void> => {
        const read = Buffer.concat([await file.read(at, length), await file.read(at + length, 99)]);
        expect(read.equals(bytes.subarray(at, at + length + 99))).toBe(true);
      };
      const examples: [number, number][] = [
        [5, 500],
        [4_600_000, 5e6],
        [9_000_000, 1e6],
      ];
      const property = fc.property(fc.nat(bytes.length), fc.nat(500_000), readsAlike);
      await fc.assert(property, { numRuns: 15, examples });
      await file.close();
    }));

  it("fails its reads once it is canceled, and is taken again with the same bytes", () =>
    withPagedNode(async (node) => {
      await write(node, 3);
      const file = await node.driver.openSnapshot();
      node.driver.transferSpace.close(new EngineError("DISK_FULL", "no space"));
      await expect(file.read(0, 1e6)).rejects.toThrow("no space");
      await expect(file.read(0, 1e6)).rejects.toThrow("no space");
      const again = await node.driver.openSnapshot();
      expect(sha256(await again.read(0, 1e6))).toBe(hex(file.label.checksum));
    }));
});

it.each([false, true])("DownloadSnapshot needs checksumLast: %s", (checksumLast) =>
  withPagedNode(async (node) => {
    await write(node, 100);
    const pieces: admin.SnapshotPiece[] = [];
    const send = (bytes: Uint8Array, sent: () => void): void => {
      pieces.push(fromBinary(admin.SnapshotPieceSchema, bytes));
      sent();
    };
    const schema = admin.DownloadSnapshotRequestSchema;
    const serve = downloadSnapshot(node, node.driver);
    const failure = await new Promise((end) => {
      const stream = serve({ greet: () => undefined, send, end } as unknown as ServedCall);
      stream.received(toBinary(schema, create(schema, { eventual: true, checksumLast })));
      stream.inputEnded();
    }).catch((refusal: unknown) => refusal);
    if (!checksumLast) {
      expect([failure, pieces]).toMatchObject([{ code: "VERSION_MISMATCH" }, []]);
      return;
    }
    expect(failure).toBeUndefined();
    const data = Buffer.concat(pieces.map((piece) => piece.data));
    const { checksum, bytes } = pieces.at(-1)!.snapshot!;
    expect([hex(checksum), Number(bytes)]).toEqual([sha256(data), data.length]);
  }),
);
