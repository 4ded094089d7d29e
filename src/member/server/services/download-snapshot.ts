import { createHash } from "node:crypto";
import { EngineError } from "../../../base/errors.ts";
import { create, admin as proto, toBinary } from "../../../wire/proto/index.ts";
import type { FrozenSnapshot } from "../../node/driver/snapshots/frozen-snapshot.ts";
import { type AdminNode, streamFreshSnapshot } from "../../node/kv-node/admin-node.ts";
import type { LocalNode } from "../../node/kv-node/local-node.ts";
import { decodeRequest } from "../../node/streams/decode-request.ts";
import { afterRequest } from "../../node/streams/one-request.ts";
import type { ServedCall, ServeStream } from "../../node/streams/served-call.ts";
import { wireInfo } from "./save-snapshot.ts";

const pieceBytes = 256 * 1024;
/** Maximum concurrent downloads, since each one pins page files. */
const downloadsMax = 4;

/** Streams a frozen state as fast as the client reads it. */
export function downloadSnapshot(node: LocalNode, admin: AdminNode): ServeStream {
  let open = 0;
  return afterRequest((bytes, call) => {
    node.auth.checkRoot(call.caller, "take backups, which contain every key");
    if (open >= downloadsMax) throw tooMany();
    const { eventual, checksumLast } = decodeRequest(proto.DownloadSnapshotRequestSchema, bytes);
    if (!checksumLast) throw needsChecksumLast();
    call.greet();
    open++;
    const gone = new AbortController();
    const download = async (): Promise<void> => {
      const { signal } = gone;
      for await (const piece of streamFreshSnapshot(node, admin, { eventual, signal }, piecesOf)) {
        await write(call, create(proto.SnapshotPieceSchema, piece), signal);
      }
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

/** The checksum follows the data, so that the store is read only once. */
async function* piecesOf(frozen: FrozenSnapshot) {
  const { lastIncluded } = frozen;
  const hash = createHash("sha256");
  let bytes = 0;
  const info = (checksum: Uint8Array) => ({
    snapshot: wireInfo({ lastIncluded, checksum, bytes }),
  });
  yield info(new Uint8Array(0));
  for await (const data of frozen.pieces(pieceBytes)) {
    yield { data };
    hash.update(data);
    bytes += data.length;
  }
  yield info(hash.digest());
}

function needsChecksumLast(): EngineError {
  const message = "a download must set checksum_last; upgrade the client to 0.6.0 or later";
  return new EngineError("VERSION_MISMATCH", message);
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
