import { windowFault } from "./connection-fault.js";
import { FRAME_PAYLOAD_BYTES, WINDOW_BYTES_DEFAULT, WINDOW_BYTES_MAX } from "./frame-types.js";
import type { FrameWriter } from "./frame-writer.js";
import type { Http2Stream } from "./http2-stream.js";

/** Sends the answers of a connection in turns, a frame each, as far as the other end and the socket have room. */
export class Sending {
  readonly #writer: FrameWriter;
  readonly #waiting = new Set<Http2Stream>();
  #window = WINDOW_BYTES_DEFAULT;
  /** What a new stream may send. */
  streamWindow = WINDOW_BYTES_DEFAULT;
  /** Frames that have left. */
  frames = 0;

  constructor(writer: FrameWriter) {
    this.#writer = writer;
  }

  add(stream: Http2Stream): void {
    if (this.#waiting.has(stream)) return;
    this.#waiting.add(stream);
    this.goOn();
  }

  /** Takes the room for one frame of so many bytes, if there is that much and no other stream waits for any. */
  takesAtOnce(stream: Http2Stream, bytes: number): boolean {
    if (bytes > this.#roomOf(stream)) return false;
    if (this.#waiting.size > 0 || this.#writer.isFull) return false;
    this.#count(stream, bytes);
    return true;
  }

  remove(stream: Http2Stream): void {
    this.#waiting.delete(stream);
  }

  /** The other end takes so much more, in all streams together. */
  widen(by: number): void {
    if (this.#window + by > WINDOW_BYTES_MAX) throw windowFault();
    this.#window += by;
  }

  /** Returns false, and changes nothing, if the window would overflow. */
  widenStream(stream: Http2Stream, by: number): boolean {
    if (stream.sendWindow + by > WINDOW_BYTES_MAX) return false;
    stream.sendWindow += by;
    if (stream.hasData) this.#waiting.add(stream);
    return true;
  }

  /** The other end has told what each stream may send, which holds for those that are open, too. */
  resizeStreams(window: number, open: Iterable<Http2Stream>): void {
    if (window > WINDOW_BYTES_MAX) throw windowFault();
    const change = window - this.streamWindow;
    this.streamWindow = window;
    for (const stream of open) if (!this.widenStream(stream, change)) throw windowFault();
  }

  goOn(): void {
    if (this.#waiting.size === 0) return;
    const nowMs = performance.now();
    // Whoever has more goes to the end of the set, which the loop reaches again.
    for (const stream of this.#waiting) {
      if (this.#window <= 0 || this.#writer.isFull) return;
      this.#waiting.delete(stream);
      if (stream.sendWindow <= 0 || !stream.hasData) continue;
      this.#count(stream, stream.sendFrame(this.#roomOf(stream), nowMs));
      if (stream.hasData) this.#waiting.add(stream);
    }
  }

  /** What the next frame of the stream may have. */
  #roomOf(stream: Http2Stream): number {
    return Math.min(FRAME_PAYLOAD_BYTES, this.#window, stream.sendWindow);
  }

  #count(stream: Http2Stream, bytes: number): void {
    this.#window -= bytes;
    stream.sendWindow -= bytes;
    this.frames += 1;
  }
}
