import { createHash } from "node:crypto";
import { EngineError } from "../../base/errors.ts";
import type { TrackedTransfer } from "../../member/node/driver/snapshots/transfer-space.ts";
import { afterRequest } from "../../member/node/streams/one-request.ts";
import type { ServedCall, ServeStream } from "../../member/node/streams/served-call.ts";
import type { KvView } from "../../store/kv/kv-view.ts";
import { SnapshotResponseSchema } from "../../wire/proto/etcd.ts";
import { create, toBinary } from "../../wire/proto/index.ts";
import { refusal, toEtcdError } from "../errors.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { planEtcdFile } from "../snapshot/etcd-file.ts";
import { STORAGE_VERSION } from "../version.ts";

/** The same chunk size as etcd's. */
const blobBytes = 32 * 1024;
/** Maximum concurrent snapshots. Each pins a view, so later writes must copy what they change. */
const snapshotsMax = 4;
/** Time budget per event-loop iteration. */
const turnMs = 5;

/**
 * Streams this node's state as an etcd database file followed by its checksum, as `etcdctl snapshot
 * save` expects. Nothing is written to the local disk.
 */
export function serveSnapshot(etcd: EtcdNode): ServeStream {
  let open = 0;
  return afterRequest((_request, call) => {
    const gone = new AbortController();
    const send = async (): Promise<void> => {
      etcd.node.auth.checkRoot(call.caller, "take snapshots, which hold every key");
      if (open >= snapshotsMax) throw refusal("tooManyRequests");
      open += 1;
      try {
        await etcd.begun(call);
        await new SnapshotSending(etcd, call, gone.signal).run((error) => gone.abort(error));
      } finally {
        open -= 1;
      }
    };
    void send().then(
      () => call.end(),
      (error: unknown) => call.end(toEtcdError(error)),
    );
    return () => gone.abort(new EngineError("CLOSED", "the caller disconnected"));
  });
}

class SnapshotSending {
  readonly #etcd: EtcdNode;
  readonly #call: ServedCall;
  readonly #gone: AbortSignal;
  readonly #checksum = createHash("sha256");
  #turnEndsMs = 0;
  #left = 0;
  #tracked: TrackedTransfer | undefined;

  constructor(etcd: EtcdNode, call: ServedCall, gone: AbortSignal) {
    this.#etcd = etcd;
    this.#call = call;
    this.#gone = gone;
  }

  /** `cancel` must abort the signal, which ends a stalled send too. */
  async run(cancel: (error: EngineError) => void): Promise<void> {
    const { store, driver } = this.#etcd.node;
    const view = store.view();
    this.#tracked = driver.transferSpace.track({ pinnedBytes: () => view.pinnedBytes, cancel });
    try {
      await this.#sendView(view).finally(view.hold());
    } finally {
      this.#tracked.end();
    }
  }

  async #sendView(view: KvView): Promise<void> {
    const planning = planEtcdFile(view);
    let part = planning.next();
    for (; !part.done; part = planning.next()) await this.#turn();
    const file = part.value;
    this.#left = file.bytes;
    let pieces: Uint8Array[] = [];
    let bytes = 0;
    for (const piece of file.pieces()) {
      pieces.push(piece);
      bytes += piece.length;
      if (bytes >= blobBytes) {
        await this.#sendAll(Buffer.concat(pieces));
        pieces = [];
        bytes = 0;
      }
      await this.#turn();
    }
    await this.#sendAll(Buffer.concat(pieces));
    await this.#send(this.#checksum.digest());
  }

  async #sendAll(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length; at += blobBytes) {
      const blob = bytes.subarray(at, at + blobBytes);
      this.#checksum.update(blob);
      this.#left -= blob.length;
      this.#tracked?.sent(blob.length);
      await this.#send(blob);
      await this.#turn();
    }
  }

  /** Resolves once the chunk has been sent. A stalled reader blocks this until it disconnects. */
  #send(blob: Uint8Array): Promise<void> {
    const answer = create(SnapshotResponseSchema, {
      header: this.#etcd.headerMessage(),
      remainingBytes: BigInt(this.#left),
      blob,
      version: STORAGE_VERSION,
    });
    return new Promise((resolve, reject) => {
      this.#gone.throwIfAborted();
      const onGone = (): void => reject(this.#gone.reason);
      this.#gone.addEventListener("abort", onGone, { once: true });
      this.#call.send(toBinary(SnapshotResponseSchema, answer), () => {
        this.#gone.removeEventListener("abort", onGone);
        resolve();
      });
    });
  }

  /** Yields to the event loop when the time budget is used up. */
  async #turn(): Promise<void> {
    const { clock } = this.#etcd.setup.streams.watch;
    if (clock.nowMs() < this.#turnEndsMs) return;
    await new Promise<void>((resolve) => clock.defer(resolve));
    this.#gone.throwIfAborted();
    this.#tracked?.sent(0);
    this.#turnEndsMs = clock.nowMs() + turnMs;
  }
}
