import type { ServerDuplexStream, ServerUnaryCall, sendUnaryData } from "@grpc/grpc-js";
import { Metadata, Server, ServerCredentials } from "@grpc/grpc-js";
import { endOf, leaderTrailers } from "../../src/member/node/streams/call-end.ts";
import { CarriedCall } from "../../src/member/node/streams/carried-call.ts";
import {
  type BugListener,
  isAnswer,
  type ServedService,
  type ServeStream,
  type ServeUnary,
} from "../../src/member/node/streams/served-call.ts";
import { Callers } from "../../src/member/server/auth/callers.ts";
import { callerGone } from "../../src/member/server/wire/response-budget.ts";
import type { CallHeaders } from "../../src/wire/rpc/call-types.ts";
import { pathOf } from "../../src/wire/rpc/method-path.ts";
import { freePort } from "../../tools/harness/index.ts";

type Stream = ServerDuplexStream<Buffer, Uint8Array>;
type ToStatus = (error: unknown, path: string) => Error;

export interface LibraryServerOptions {
  readonly onBug: BugListener;
  /** Defaults to a free loopback port. */
  readonly listen?: string | undefined;
  readonly requestBytesMax?: number;
}

const callers = new Callers({ clusterId: "", nowMs: () => 0 });

/** Serves our services with `@grpc/grpc-js`, so that tests have an independent gRPC peer. */
export async function startLibraryServer(
  services: readonly ServedService[],
  { onBug, listen, requestBytesMax = 4 * 2 ** 20 }: LibraryServerOptions,
): Promise<{ readonly address: string; stop(): void }> {
  const server = new Server({ "grpc.max_receive_message_length": requestBytesMax });
  const encode = (bytes: Uint8Array) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const decode = (bytes: Buffer) => bytes;
  for (const { service, ownCodes = false, unary = {}, streams = {} } of services) {
    const toStatus: ToStatus = (error, path) => {
      if (!isAnswer(error)) onBug(error, path);
      const { code, details, trailers } = endOf(error, ownCodes);
      return Object.assign(new Error(details), { code, details, metadata: metadataOf(trailers) });
    };
    for (const method of service.methods) {
      const path = pathOf(method);
      const serveUnary = unary[method.name];
      const serveStream = streams[method.name];
      if (serveUnary)
        server.register(path, unaryHandler(serveUnary, toStatus), encode, decode, "unary");
      // On the wire, every kind of stream is a special case of a bidirectional one.
      if (serveStream)
        server.register(path, streamHandler(serveStream, toStatus), encode, decode, "bidi");
    }
  }
  const address = listen ?? `127.0.0.1:${await freePort()}`;
  await new Promise<void>((resolve, reject) => {
    const done = (error: Error | null) => (error === null ? resolve() : reject(error));
    server.bindAsync(address, ServerCredentials.createInsecure(), done);
  });
  return { address, stop: () => server.forceShutdown() };
}

function unaryHandler(serve: ServeUnary, toStatus: ToStatus) {
  return async (call: ServerUnaryCall<Buffer, Uint8Array>, callback: sendUnaryData<Uint8Array>) => {
    const abort = new AbortController();
    const onCancel = () => abort.abort(callerGone());
    call.once("cancelled", onCancel);
    const leftMs = Number(call.getDeadline()) - Date.now();
    try {
      const { body, leader } = await serve(call.request, {
        path: call.getPath(),
        caller: callers.of(call.metadata),
        authority: call.getHost(),
        headers: call.metadata,
        signal: abort.signal,
        timeoutMs: Number.isFinite(leftMs) ? Math.max(1, leftMs) : undefined,
        greet: (headers) => call.sendMetadata(metadataOf(headers)),
      });
      callback(null, body, metadataOf(leader && leaderTrailers(leader)));
    } catch (error) {
      callback(toStatus(error, call.getPath()));
    } finally {
      // The library also emits "cancelled" for calls that succeeded.
      call.off("cancelled", onCancel);
    }
  };
}

function streamHandler(serve: ServeStream, toStatus: ToStatus) {
  return (stream: Stream) => {
    const call = new LibraryCall(stream, toStatus);
    const over = () => call.over();
    stream.on("cancelled", over).on("close", over).on("error", over);
    call.begin(serve);
    if (call.isOver) return;
    stream.on("data", (message: Buffer) => call.received(message));
    stream.on("end", () => call.inputEnded());
  };
}

class LibraryCall extends CarriedCall {
  readonly caller;
  readonly path;
  readonly authority;
  readonly headers;
  readonly connection;
  readonly #stream: Stream;
  readonly #toStatus: ToStatus;

  constructor(stream: Stream, toStatus: ToStatus) {
    super();
    this.#stream = stream;
    this.#toStatus = toStatus;
    this.caller = callers.of(stream.metadata);
    this.path = stream.getPath();
    this.authority = stream.getHost();
    this.headers = stream.metadata;
    this.connection = stream.getPeer();
  }

  greet(headers?: CallHeaders): void {
    this.#stream.sendMetadata(metadataOf(headers));
  }

  setPaused(paused: boolean): void {
    if (paused !== this.#stream.isPaused()) this.#stream[paused ? "pause" : "resume"]();
  }

  sendPieces(pieces: readonly Uint8Array[], taken?: () => void): void {
    if (!this.isOver) this.write(Buffer.concat(pieces), taken);
  }

  protected write(message: Uint8Array, taken: (() => void) | undefined): void {
    this.#stream.write(message, taken);
  }

  protected finish(error: unknown): void {
    if (error === undefined) this.#stream.end();
    // The library turns this event into the call's status.
    else this.#stream.emit("error", this.#toStatus(error, this.path));
  }

  protected abandon(): void {
    this.finish(callerGone());
  }
}

function metadataOf(headers: CallHeaders = {}): Metadata {
  const metadata = new Metadata();
  for (const [name, value] of Object.entries(headers)) metadata.set(name, value as string);
  return metadata;
}
