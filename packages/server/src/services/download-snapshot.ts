import { EngineError, type SnapshotFile } from "@d-engine/core";
import type { LocalNode, ServedCall, ServeStream } from "@d-engine/node";
import { type AdminNode, afterRequest, decodeRequest, saveFreshSnapshot } from "@d-engine/node";
import { create, admin as proto, toBinary } from "@d-engine/proto";
import { wireInfo } from "./save-snapshot.js";

const pieceBytes = 256 * 1024;
/** Maximum concurrent downloads, since each one pins a snapshot on disk. */
const downloadsMax = 4;

/** Takes a snapshot and streams the file as fast as the client reads it. */
export function downloadSnapshot(node: LocalNode, admin: AdminNode): ServeStream {
  let open = 0;
  return afterRequest((bytes, call) => {
    node.auth.checkRoot(call.caller, "take backups, which contain every key");
    if (open >= downloadsMax) throw tooMany();
    const { eventual } = decodeRequest(proto.DownloadSnapshotRequestSchema, bytes);
    call.greet();
    open++;
    const gone = new AbortController();
    const download = async (): Promise<void> => {
      await saveFreshSnapshot(node, admin, { eventual, signal: gone.signal });
      await send(call, await admin.openSnapshot(), gone.signal);
    };
    void download()
      .then(
        () => call.end(),
        (error: unknown) => call.end(error),
      )
      .finally(() => {
        open--;
      });
    return () => gone.abort(new EngineError("CLOSED", "the client has disconnected"));
  });
}

async function send(call: ServedCall, file: SnapshotFile, gone: AbortSignal): Promise<void> {
  try {
    await write(call, create(proto.SnapshotPieceSchema, { snapshot: wireInfo(file.label) }), gone);
    for await (const data of file.pieces(pieceBytes)) {
      await write(call, create(proto.SnapshotPieceSchema, { data }), gone);
    }
  } finally {
    await file.close();
  }
}

/** Resolves once the piece is flushed. If the client stalls, this waits until it disconnects. */
function write(call: ServedCall, piece: proto.SnapshotPiece, gone: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    gone.throwIfAborted();
    const onGone = (): void => reject(gone.reason);
    gone.addEventListener("abort", onGone, { once: true });
    call.send(toBinary(proto.SnapshotPieceSchema, piece), () => {
      gone.removeEventListener("abort", onGone);
      resolve();
    });
  });
}

function tooMany(): EngineError {
  return new EngineError(
    "RATE_LIMITED",
    `this node is already serving ${downloadsMax} backups; try another node or retry later`,
    { retryAfterMs: 1_000 },
  );
}
