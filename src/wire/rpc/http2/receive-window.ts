import { FRAME } from "./frame-types.ts";
import type { FrameWriter } from "./frame-writer.ts";
import type { Http2Stream } from "./http2-stream.ts";
import { WINDOW_BYTES } from "./windows.ts";

/** Credit is returned in increments of at least this size, to save frames. */
const portionBytes = WINDOW_BYTES / 4;

/**
 * Returns flow-control credit to the peer. Connection credit is returned on arrival, so that a
 * paused stream cannot block the others. Stream credit is returned once the bytes are consumed.
 */
export class ReceiveWindow {
  readonly #writer: FrameWriter;
  /** Bytes received since the last connection-level WINDOW_UPDATE. */
  #owedBytes = 0;

  constructor(writer: FrameWriter) {
    this.#writer = writer;
  }

  arrived(bytes: number): void {
    this.#owedBytes += bytes;
    this.flush(portionBytes);
  }

  /** Sends a connection WINDOW_UPDATE if at least `bytesMin` is owed. Returns whether it did. */
  flush(bytesMin: number): boolean {
    if (this.#owedBytes < bytesMin) return false;
    this.#writer.numbers(FRAME.windowUpdate, 0, 0, this.#owedBytes);
    this.#owedBytes = 0;
    return true;
  }

  read(stream: Http2Stream, bytes: number): void {
    stream.unreadBytes -= bytes;
    if (stream.isOver || stream.isReceived) return;
    const missing = WINDOW_BYTES - stream.receiveWindow - stream.unreadBytes;
    if (missing < portionBytes) return;
    stream.receiveWindow += missing;
    this.#writer.numbers(FRAME.windowUpdate, 0, stream.id, missing);
  }
}
