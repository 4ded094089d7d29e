import { decodeRequest } from "../../member/node/streams/decode-request.ts";
import { sendPieces } from "../../member/node/streams/send-pieces.ts";
import {
  type ServedCall,
  type ServeStream,
  StatusError,
  wholeBody,
} from "../../member/node/streams/served-call.ts";
import { Writer } from "../../wire/codec/writer.ts";
import { RangeRequestSchema } from "../../wire/proto/etcd.ts";
import { toEtcdError } from "../errors.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { beginNested, nestedSize } from "../wire/key-values.ts";
import { PairEncoder } from "../wire/streamed-pairs.ts";
import { RangePages } from "./range-pages.ts";
import { checkRange, rangeQueryOf } from "./range-query.ts";

/**
 * Serves RangeStream: one range at one revision, in messages that merge into Range's response. Only
 * the last has the header, `count` and `more`. A page is read when the previous one has been sent.
 */
export function serveRangeStream(etcd: EtcdNode): ServeStream {
  return (call) => {
    const stream = new RangeStream(etcd, call);
    let request: Uint8Array | undefined;
    return {
      received: (message) => {
        if (request !== undefined) throw unimplemented("takes only one request");
        request = message;
        stream.send(request).then(
          () => call.end(),
          (error: unknown) => call.end(toEtcdError(error)),
        );
      },
      inputEnded: () => {
        if (request === undefined) throw unimplemented("needs a request");
      },
      closed: () => stream.close(),
    };
  };
}

class RangeStream {
  readonly #etcd: EtcdNode;
  readonly #call: ServedCall;
  #isClosed = false;
  #wake: (() => void) | undefined;

  constructor(etcd: EtcdNode, call: ServedCall) {
    this.#etcd = etcd;
    this.#call = call;
  }

  close(): void {
    this.#isClosed = true;
    this.#wake?.();
  }

  async send(bytes: Uint8Array): Promise<void> {
    const etcd = this.#etcd;
    const request = decodeRequest(RangeRequestSchema, bytes);
    checkRange(request);
    const query = rangeQueryOf(request);
    const { sortTarget = "key" } = query.selection ?? {};
    if (query.descending || (sortTarget !== "key" && request.sortOrder !== 0)) {
      throw unimplemented("does not support custom sort orders");
    }
    if (Object.keys(query.selection ?? {}).length > 1) {
      throw unimplemented("does not support revision filters");
    }
    const { selection: _, ...inKeyOrder } = query;
    const { caller, headers } = this.#call;
    const bounds = { caller, headers, timeoutMs: undefined };
    const pages = await RangePages.open(etcd, inKeyOrder, request.serializable, bounds);
    const encoder = new PairEncoder(etcd.node.store.leaseNames);
    let held: Uint8Array | undefined;
    for await (const page of etcd.holdingViews(pages.read())) {
      if (held !== undefined) await this.#sendResponse([held]);
      if (this.#isClosed) return;
      held = encoder.encode(0x12, page);
    }
    const { revision, count, more } = pages;
    const last = etcd.answer({ kind: "range", revision, entries: [], count, more });
    await this.#sendResponse([await wholeBody(last), held ?? new Uint8Array(0)]);
  }

  /** Sends the parts of a `RangeResponse` as one `RangeStreamResponse`. */
  async #sendResponse(parts: readonly Uint8Array[]): Promise<void> {
    if (this.#isClosed) return;
    const size = parts.reduce((sum, { length }) => sum + length, 0);
    const head = new Writer(new Uint8Array(nestedSize(size) - size));
    beginNested(head, 0x0a, size);
    const reader = this.#etcd.setup.streams.watch.answers.open(() => this.#call.drop());
    reader.unread(size);
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
      sendPieces(this.#call, [head.finish(), ...parts], resolve);
    });
    reader.close();
    await this.#etcd.nextTurn();
  }
}

function unimplemented(problem: string): StatusError {
  return new StatusError("UNIMPLEMENTED", `RangeStream ${problem}`);
}
