import { FRAME } from "./frame-types.js";
import type { FrameWriter } from "./frame-writer.js";
import type { Http2Stream } from "./http2-stream.js";
import { WINDOW_BYTES } from "./windows.js";

/** Credit is returned in portions of at least this size, to save frames. */
const portionBytes = WINDOW_BYTES / 4;

/**
 * Returns flow-control credit to the peer. The connection gets it back on arrival, so that a paused stream
 * cannot block the others; a stream gets it back when its bytes have been read.
 */
export class ReceiveWindow {
  readonly #writer: FrameWriter;
  /** Bytes received since the connection last got credit. */
  #owedBytes = 0;

  constructor(writer: FrameWriter) {
    this.#writer = writer;
  }

  arrived(bytes: number): void {
    this.#owedBytes += bytes;
    this.flush(portionBytes);
  }

  /** Returns the connection's credit if it is at least `bytesMin`, and says whether it did. */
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
