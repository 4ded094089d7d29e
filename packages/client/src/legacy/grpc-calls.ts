import type { Socket } from "node:net";
import { timerMsMax } from "@d-engine/core";
import type {
  CallChannel,
  CallEnd,
  CallHeaders,
  CallListener,
  CallStart,
  OpenCall,
} from "@d-engine/rpc";
import { CALL_STATUS, isSocket } from "@d-engine/rpc";
import { WINDOW_BYTES } from "@d-engine/rpc/http2";
import type {
  ChannelCredentials,
  ChannelOptions,
  Client,
  ClientDuplexStream,
  Metadata,
  StatusObject,
} from "@grpc/grpc-js";
import loadGrpcJs from "#load-grpc-js";
import type { ChannelSecurity } from "./channel-security.js";
import { ConnectAttempts } from "./connect-attempts.js";

/** A name that leads elsewhere since is asked for again after this, and not after half a minute. */
const nameKeptMs = 500;

/**
 * What no connection of ours leaves to the gRPC library: no policy and no proxy comes from the
 * surroundings, and each channel has a socket of its own, so that closing the one closes the other.
 */
const always: ChannelOptions = {
  "grpc-node.flow_control_window": WINDOW_BYTES,
  "grpc.dns_min_time_between_resolutions_ms": nameKeptMs,
  "grpc.service_config_disable_resolution": 1,
  "grpc.enable_http_proxy": 0,
  "grpc.use_local_subchannel_pool": 1,
};

/**
 * Makes calls with `@grpc/grpc-js`. Unused by d-engine, and kept because 0.2.0 exported it.
 * @internal
 */
export class GrpcCalls implements CallChannel {
  readonly #client: Client;
  readonly #attempts = new ConnectAttempts();
  /** Of the latest connection that the other side has taken. */
  #socket: Socket | undefined;

  /** Connects at the first call. `options`: what differs between the kinds of connections. */
  constructor(address: string, security: ChannelSecurity, options: ChannelOptions) {
    const credentials = showingSockets(security.credentials, (socket) => {
      this.#socket = socket;
      this.#attempts.connected(socket);
    });
    const target = isSocket(address) ? address : this.#attempts.target(address);
    this.#client = new (loadGrpcJs().Client)(target, credentials, {
      ...always,
      ...this.#attempts.options,
      ...security.options,
      ...options,
    });
  }

  get bytesReceived(): number | undefined {
    return this.#socket?.bytesRead;
  }

  /** The library's own channel, for who looks at its state. */
  get channel(): ReturnType<Client["getChannel"]> {
    return this.#client.getChannel();
  }

  ask(
    { path, headers, timeoutMs, greeted }: CallStart,
    request: Uint8Array,
    done: (answer: Uint8Array | CallEnd) => void,
  ): () => void {
    const call = this.#client.makeUnaryRequest(
      path,
      asBuffer,
      asIs,
      request,
      metadataOf(headers),
      deadlineIn(timeoutMs),
      (error, answer) => done(error === null ? (answer as Uint8Array) : endOf(error)),
    );
    if (greeted !== undefined) call.on("metadata", greeted);
    return () => call.cancel();
  }

  open({ path, headers, timeoutMs, greeted }: CallStart, listener: CallListener): OpenCall {
    // One request and no more is what a call of one side looks like on the wire, too.
    const call = this.#client.makeBidiStreamRequest(
      path,
      asBuffer,
      asIs,
      metadataOf(headers),
      deadlineIn(timeoutMs),
    );
    if (greeted !== undefined) call.on("metadata", greeted);
    call.on("data", (message: Buffer) => listener.received(message));
    tellEnd(call, listener);
    return {
      send: (message, taken) => void call.write(message, taken),
      end: () => void call.end(),
      cancel: () => call.cancel(),
      pause: () => void call.pause(),
      resume: () => void call.resume(),
    };
  }

  close(): void {
    this.#client.close();
    this.#attempts.abandon();
  }
}

/**
 * The gRPC library ends a call as UNIMPLEMENTED, which elsewhere means that nothing was done, when it ended
 * well and without an answer. By then the call was served.
 */
function endOf(error: CallEnd): CallEnd {
  const { code, details, metadata } = error;
  if (code !== CALL_STATUS.UNIMPLEMENTED || details !== "No message received") return error;
  return { code: CALL_STATUS.UNKNOWN, details, metadata };
}

/**
 * Behind data that is not read yet, as the library's `status` is not; and `close` would wait for our
 * own side of the call, which ends only when the other is known to have ended.
 */
function tellEnd(call: ClientDuplexStream<Uint8Array, Buffer>, listener: CallListener): void {
  let over: StatusObject | undefined;
  call.on("status", (end: StatusObject) => {
    over = end;
  });
  // Told by the status, which comes in any case; without a listener the process would end.
  call.on("error", () => undefined);
  call.on("end", () =>
    listener.ended(over ?? { code: CALL_STATUS.OK, details: "", metadata: metadataOf({}) }),
  );
}

function metadataOf(headers: CallHeaders | undefined): Metadata {
  const metadata = new (loadGrpcJs().Metadata)();
  for (const name in headers) metadata.set(name, headers[name] as string);
  return metadata;
}

/** The longest deadline that both ends of a call can count, in whole seconds: some 24.8 days. */
const deadlineMsMax = Math.floor(timerMsMax / 1_000) * 1_000;

function deadlineIn(timeoutMs: number | undefined): { deadline?: number } {
  if (timeoutMs === undefined) return {};
  return { deadline: Date.now() + Math.min(timeoutMs, deadlineMsMax) };
}

/** A view, not a copy. */
function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function asIs(bytes: Buffer): Buffer {
  return bytes;
}

/**
 * The same credentials, made to tell of each socket that has connected, before anything is said over it.
 * The gRPC library shows its sockets to nobody else, and only they know that bytes are moving.
 */
function showingSockets(
  credentials: ChannelCredentials,
  onSocket: (socket: Socket) => void,
): ChannelCredentials {
  const create = credentials._createSecureConnector.bind(credentials);
  credentials._createSecureConnector = (...given) => {
    const connector = create(...given);
    const connect = connector.connect.bind(connector);
    connector.connect = (socket) => {
      onSocket(socket);
      return connect(socket);
    };
    return connector;
  };
  return credentials;
}
