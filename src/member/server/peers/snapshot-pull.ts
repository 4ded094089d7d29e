import { realTime } from "../../../base/timing/real-time.ts";
import type { SnapshotLabel } from "../../../raft/message.ts";
import type { SnapshotStore } from "../../../raft/ports/snapshot-store.ts";
import { create, storage, toBinary } from "../../../wire/proto/index.ts";
import type {
  CallChannel,
  CallEnd,
  CallStart,
  OpenCall,
  ReceivedHeaders,
} from "../../../wire/rpc/call-types.ts";
import {
  identityHeaders,
  NO_INSTANCES,
  type PeerIdentity,
  readIdentity,
  refusePeer,
} from "../../node/members/handshake.ts";
import { refuseOldRelease } from "../../node/members/old-release.ts";
import type { PeerProof } from "../../node/members/peer-proof.ts";
import type { Dial } from "../wire/dial.ts";
import { PEER_PATHS } from "../wire/peer-methods.ts";
import { reasonOf } from "./call-end.ts";
import { type ChunkFrame, decodeChunk } from "./snapshot-codec.ts";
import { type Ack, FINAL, requestAck, SnapshotReceiver } from "./snapshot-receiver.ts";

export interface PullProgress {
  readonly label: SnapshotLabel;
  /** Bytes received so far. */
  readonly bytes: number;
}

export interface PullAttempt {
  readonly endpoint: string;
  readonly dial: Dial;
  readonly identity: PeerIdentity;
  /** The cluster secret, if any. This node and the leader must both prove that they know it. */
  readonly secret?: PeerProof | undefined;
  readonly snapshots: SnapshotStore;
  readonly signal?: AbortSignal | undefined;
  readonly onProgress: (progress: PullProgress) => void;
}

/** The leader ended the call before the snapshot was complete. */
export class PullRefused extends Error {
  override readonly name = "PullRefused";
  readonly end: CallEnd;

  constructor(end: CallEnd) {
    super(reasonOf(end));
    this.end = end;
  }
}

/** A transfer that has begun fails after this long without data. */
const silenceMs = 60_000;
/** The leader may first write its whole store to a file. Meanwhile pings detect a dead leader. */
const creationMs = 3_600_000;

/** Makes one StreamSnapshot call. On failure, keeps the received bytes for the next attempt. */
export async function pullOnce(attempt: PullAttempt): Promise<SnapshotLabel> {
  const { endpoint, dial, identity, secret, signal } = attempt;
  const calls = dial(endpoint, { kind: "pullSnapshot" });
  const own = identityHeaders(identity);
  let stranger: string | undefined;
  const reader = new CallReader(calls, {
    path: PEER_PATHS.streamSnapshot,
    offersCompression: true,
    headers: secret?.sign(own, identity) ?? own,
    greeted: (headers: ReceivedHeaders) => {
      stranger = refuseAnswer(attempt, headers);
      if (stranger !== undefined) cancel();
    },
  });
  const cancel = (): void => reader.call.cancel();
  let silence = realTime.setTimeout(cancel, creationMs).unref();
  const onHeard = (): void => {
    realTime.clearTimeout(silence);
    silence = realTime.setTimeout(cancel, silenceMs).unref();
  };
  signal?.addEventListener("abort", cancel, { once: true });
  try {
    return await receive(reader, attempt, onHeard);
  } catch (error) {
    throw stranger === undefined ? error : new Error(stranger, { cause: error });
  } finally {
    signal?.removeEventListener("abort", cancel);
    realTime.clearTimeout(silence);
    cancel();
    calls.close();
  }
}

async function receive(
  reader: CallReader,
  attempt: PullAttempt,
  onHeard: () => void,
): Promise<SnapshotLabel> {
  const { call } = reader;
  let receipt: SnapshotReceiver | undefined;
  let isCommitted = false;
  try {
    send(call, requestAck(0));
    for (;;) {
      const bytes = await reader.next();
      if (!(bytes instanceof Uint8Array)) throw new PullRefused(bytes);
      onHeard();
      const frame = decodeChunk(bytes);
      if (receipt === undefined) {
        const { label } = metadataOf(frame);
        if (isSame(attempt.snapshots.newest, label)) return label;
        receipt = await SnapshotReceiver.begin(attempt.snapshots, metadataOf(frame));
        if (receipt.wanted > 0 && !receipt.isComplete) send(call, requestAck(receipt.wanted));
      }
      const ack = receipt.isComplete ? undefined : await receipt.take(frame);
      if (ack !== undefined) send(call, ack);
      attempt.onProgress(receipt);
      if (!receipt.isComplete) continue;
      isCommitted = true; // even a failed commit leaves nothing to resume
      const label = await receipt.commit();
      send(call, FINAL);
      return label;
    }
  } finally {
    if (!isCommitted) await receipt?.suspend();
  }
}

function metadataOf({ metadata }: ChunkFrame) {
  if (metadata === undefined) throw new RangeError("the first chunk has no metadata");
  return metadata;
}

function isSame(a: SnapshotLabel | undefined, b: SnapshotLabel): boolean {
  if (a === undefined || a.bytes !== b.bytes) return false;
  if (a.lastIncluded.index !== b.lastIncluded.index) return false;
  return (
    a.lastIncluded.term === b.lastIncluded.term && Buffer.compare(a.checksum, b.checksum) === 0
  );
}

function send(call: OpenCall, ack: Ack): void {
  call.send(toBinary(storage.SnapshotAckSchema, create(storage.SnapshotAckSchema, ack)));
}

/** Checks that the responder belongs to this cluster. Any member may be the leader. */
function refuseAnswer(
  { identity, secret }: PullAttempt,
  headers: ReceivedHeaders,
): string | undefined {
  const read = readIdentity(headers);
  if (read.kind === "malformed") return read.reason;
  return (
    secret?.refuse(headers, read.identity) ??
    refusePeer(identity, read.identity, NO_INSTANCES) ??
    refuseOldRelease(read.identity)
  );
}

/** Pull-based reader of a streaming call, for a consumer that needs time for each message. */
class CallReader {
  readonly call: OpenCall;
  readonly #waiting: Uint8Array[] = [];
  #end: CallEnd | undefined;
  #wake: () => void = () => undefined;

  constructor(calls: CallChannel, start: CallStart) {
    this.call = calls.open(start, {
      received: (message) => {
        this.#waiting.push(message);
        this.call.pause();
        this.#wake();
      },
      ended: (end) => {
        this.#end = end;
        this.#wake();
      },
    });
  }

  /** Resolves to the next message or the final status. The stream pauses between reads. */
  async next(): Promise<Uint8Array | CallEnd> {
    for (;;) {
      const message = this.#waiting.shift();
      if (message !== undefined) return message;
      if (this.#end !== undefined) return this.#end;
      this.call.resume();
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }
}
