import { realTime } from "../../../base/timing/real-time.ts";
import { windowFault } from "./connection-fault.ts";
import { FRAME_PAYLOAD_BYTES, WINDOW_BYTES_DEFAULT, WINDOW_BYTES_MAX } from "./frame-types.ts";
import type { FrameWriter } from "./frame-writer.ts";
import type { Http2Stream } from "./http2-stream.ts";

/** Sends DATA frames round-robin across streams, subject to flow control and backpressure. */
export class Sending {
  readonly #writer: FrameWriter;
  readonly #waiting = new Set<Http2Stream>();
  #window = WINDOW_BYTES_DEFAULT;
  /** The initial send window of a new stream. */
  streamWindow = WINDOW_BYTES_DEFAULT;
  /** The number of DATA frames sent. */
  frames = 0;

  constructor(writer: FrameWriter) {
    this.#writer = writer;
  }

  add(stream: Http2Stream): void {
    if (this.#waiting.has(stream)) return;
    this.#waiting.add(stream);
    this.pump();
  }

  /** Reserves send-window credit for one frame, if available and no other stream is waiting. */
  takesAtOnce(stream: Http2Stream, bytes: number): boolean {
    if (bytes > this.#frameLimitOf(stream)) return false;
    if (this.#waiting.size > 0 || this.#writer.isFull) return false;
    this.#count(stream, bytes);
    return true;
  }

  remove(stream: Http2Stream): void {
    this.#waiting.delete(stream);
  }

  /** Applies a connection-level WINDOW_UPDATE. */
  widen(by: number): void {
    if (this.#window + by > WINDOW_BYTES_MAX) throw windowFault();
    this.#window += by;
  }

  /** Applies a stream WINDOW_UPDATE. Returns false, changing nothing, if it would overflow. */
  widenStream(stream: Http2Stream, by: number): boolean {
    if (stream.sendWindow + by > WINDOW_BYTES_MAX) return false;
    stream.sendWindow += by;
    if (stream.hasData) this.#waiting.add(stream);
    return true;
  }

  /** Applies a new SETTINGS_INITIAL_WINDOW_SIZE, which also adjusts all open streams. */
  resizeStreams(window: number, open: Iterable<Http2Stream>): void {
    if (window > WINDOW_BYTES_MAX) throw windowFault();
    const change = window - this.streamWindow;
    this.streamWindow = window;
    for (const stream of open) if (!this.widenStream(stream, change)) throw windowFault();
  }

  pump(): void {
    if (this.#waiting.size === 0) return;
    const nowMs = realTime.nowMs();
    // A stream with more data is re-added at the end of the set, where the loop visits it again.
    for (const stream of this.#waiting) {
      if (this.#window <= 0 || this.#writer.isFull) return;
      this.#waiting.delete(stream);
      if (stream.sendWindow <= 0 || !stream.hasData) continue;
      this.#count(stream, stream.sendFrame(this.#frameLimitOf(stream), nowMs));
      if (stream.hasData) this.#waiting.add(stream);
    }
  }

  /** The maximum payload of the stream's next frame. */
  #frameLimitOf(stream: Http2Stream): number {
    return Math.min(FRAME_PAYLOAD_BYTES, this.#window, stream.sendWindow);
  }

  #count(stream: Http2Stream, bytes: number): void {
    this.#window -= bytes;
    stream.sendWindow -= bytes;
    this.frames += 1;
  }
}
