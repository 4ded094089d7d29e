import { EngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import { admin } from "../../../wire/proto/index.ts";
import { CALL_STATUS } from "../../../wire/rpc/call-status.ts";
import type { CallEnd, CallListener, OpenCall } from "../../../wire/rpc/call-types.ts";
import { pathOf } from "../../../wire/rpc/method-path.ts";
import type { SnapshotOptions } from "../../api/admin/cluster-admin.ts";
import { InboundStream } from "../../connections/inbound-stream.ts";
import { failureOfStatus } from "../../protocol/call-failure.ts";
import { errorOfFailure } from "../../routing/retrying-caller.ts";
import type { AdminCaller } from "./admin-caller.ts";
import { decodePiece, encodeDownloadRequest, infoOf } from "./admin-messages.ts";

/** A download that has begun fails after this long without data. */
const silenceMs = 120_000;
/** A node up to 0.4.0 sends nothing until it has written its whole store to a file. */
const creationMsDefault = 3_600_000;

/** A snapshot download in progress. */
export interface Download {
  /** Returns the checksum that the node has reported. Call it after the last chunk. */
  readonly checksum: () => string;
  /** The file's chunks, in order. */
  readonly pieces: AsyncIterable<Uint8Array>;
  /** Cancels the download. Idempotent. */
  end(): void;
}

/** Starts a download. Resolves once the node has sent the snapshot's metadata. */
export async function downloadFrom(
  address: string,
  caller: AdminCaller,
  clock: Clock,
  { consistency, timeoutMs, signal }: SnapshotOptions,
): Promise<Download> {
  const channel = await caller.connected(address, timeoutMs ?? silenceMs);
  const headers = await caller.headers(address, timeoutMs ?? silenceMs);
  const creationMs = timeoutMs ?? creationMsDefault;
  const messages = new SnapshotMessages(address, clock, creationMs, signal);
  const path = pathOf(admin.AdminService.method.downloadSnapshot);
  const call = channel.open({ path, headers, timeoutMs }, messages);
  call.send(encodeDownloadRequest(consistency === "eventual"));
  call.end();
  messages.from(call);
  try {
    const first = await messages.next(creationMs);
    if (first === undefined) {
      throw new EngineError("INVALID_RESPONSE", `${address}: no snapshot was sent`);
    }
    return downloadOf(messages, address, infoOf(decodePiece(first).snapshot).checksum);
  } catch (error) {
    messages.cancel();
    throw error;
  }
}

/** `announced` is empty if the checksum follows the data. */
function downloadOf(messages: SnapshotMessages, address: string, announced: string): Download {
  let checksum = announced;
  async function* pieces(): AsyncGenerator<Uint8Array, void> {
    for (;;) {
      const message = await messages.next(silenceMs);
      if (message === undefined) break;
      const { snapshot, data } = decodePiece(message);
      if (snapshot !== undefined) checksum ||= infoOf(snapshot).checksum;
      if (data.length > 0) yield data;
    }
    if (checksum !== "") return;
    throw new EngineError("INVALID_RESPONSE", `${address}: the snapshot ended without a checksum`);
  }
  return { checksum: () => checksum, pieces: pieces(), end: () => messages.cancel() };
}

/** Reads the messages of a download call with backpressure. */
class SnapshotMessages implements CallListener {
  readonly #address: string;
  readonly #clock: Clock;
  readonly #stream: InboundStream<Uint8Array>;
  #call: OpenCall | undefined;
  #isComplete = false;

  constructor(address: string, clock: Clock, creationMs: number, signal: AbortSignal | undefined) {
    this.#address = address;
    this.#clock = clock;
    this.#stream = new InboundStream({ address, clock, timeoutMs: creationMs, signal });
  }

  from(call: OpenCall): void {
    this.#call = call;
    this.#stream.from(call);
  }

  received(message: Uint8Array): void {
    this.#stream.received(message, message.length);
  }

  ended(end: CallEnd): void {
    this.#isComplete = end.code === CALL_STATUS.OK;
    this.#stream.ended(failureOfStatus(this.#address, end));
  }

  /** Returns `undefined` after the last message. Throws if the call fails or stalls. */
  async next(waitMs: number): Promise<Uint8Array | undefined> {
    const silence = this.#clock.setTimer(waitMs, () => this.#giveUp(waitMs));
    const event = await this.#stream.next();
    silence.cancel();
    if (event.kind === "received") return event.message;
    if (this.#isComplete) return undefined;
    throw errorOfFailure(event.failure, "read");
  }

  cancel(): void {
    this.#stream.cancel();
  }

  #giveUp(waitMs: number): void {
    const message = `${this.#address}: no snapshot data received for ${waitMs} ms`;
    this.#stream.ended({ kind: "lost", message });
    this.#call?.cancel();
  }
}
