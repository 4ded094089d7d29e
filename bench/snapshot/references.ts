import { open } from "node:fs/promises";
import { join } from "node:path";
import { Sink } from "./sink.js";

const pieceBytes = 256 * 1024;

/** Times `bytes` through each stage of a snapshot transfer: disk, TCP and gRPC. */
export async function measureReferences(folder: string, bytes: number) {
  const sink = await Sink.start();
  try {
    const diskMs = await syncedWriteMs(join(folder, "reference"), bytes);
    return { diskMs, tcpMs: await sink.tcpMs(bytes), grpcMs: await sink.grpcMs(bytes) };
  } finally {
    sink.kill();
  }
}

/** Times a sequential file write followed by one sync. */
async function syncedWriteMs(path: string, bytes: number): Promise<number> {
  const piece = Buffer.alloc(pieceBytes, 0x76);
  const startedMs = performance.now();
  await using file = await open(path, "w");
  for (let at = 0; at < bytes; at += pieceBytes) await file.write(piece, 0, pieceBytes, at);
  await file.sync();
  return performance.now() - startedMs;
}
