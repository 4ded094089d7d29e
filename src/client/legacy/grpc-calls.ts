import type { Socket } from "node:net";
import type {
  ChannelCredentials,
  ChannelOptions,
  Client,
  ClientDuplexStream,
  Metadata,
  StatusObject,
} from "@grpc/grpc-js";
import loadGrpcJs from "#load-grpc-js";
import { timerMsMax } from "../../base/long-timer.ts";
import { CALL_STATUS } from "../../wire/rpc/call-status.ts";
import type {
  CallChannel,
  CallEnd,
  CallHeaders,
  CallListener,
  CallStart,
  OpenCall,
} from "../../wire/rpc/call-types.ts";
import { isSocket } from "../../wire/rpc/endpoints.ts";
import { WINDOW_BYTES } from "../../wire/rpc/http2/windows.ts";
import type { ChannelSecurity } from "./channel-security.ts";
import { ConnectAttempts } from "./connect-attempts.ts";

/** Minimum time between DNS lookups. The default of 30 s is too slow when an IP address changes. */
const dnsIntervalMs = 500;

/**
 * Fixed channel options: ignore service configs and proxy environment variables, and give each
 * channel its own socket, so that closing the channel closes the socket.
 */
const fixedOptions: ChannelOptions = {
  "grpc-node.flow_control_window": WINDOW_BYTES,
  "grpc.dns_min_time_between_resolutions_ms": dnsIntervalMs,
  "grpc.service_config_disable_resolution": 1,
  "grpc.enable_http_proxy": 0,
  "grpc.use_local_subchannel_pool": 1,
};

/**
 * Makes calls with `@grpc/grpc-js`. Unused by d-engine, and kept because an earlier release
 * exported it.
 * @internal
 */
export class GrpcCalls implements CallChannel {
  readonly #client: Client;
  readonly #attempts = new ConnectAttempts();
  /** The socket of the most recently established connection. */
  #socket: Socket | undefined;

  /** Connects on the first call. `options` overrides the default channel options. */
  constructor(address: string, security: ChannelSecurity, options: ChannelOptions) {
    const credentials = withSocketListener(security.credentials, (socket) => {
      this.#socket = socket;
      this.#attempts.connected(socket);
    });
    const target = isSocket(address) ? address : this.#attempts.target(address);
    this.#client = new (loadGrpcJs().Client)(target, credentials, {
      ...fixedOptions,
      ...this.#attempts.options,
      ...security.options,
      ...options,
    });
  }

  get bytesReceived(): number | undefined {
    return this.#socket?.bytesRead;
  }

  /** The underlying gRPC channel, for inspecting its state. */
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
      (error, answer) => done(error ? endOf(error) : (answer as Uint8Array)),
    );
    if (greeted !== undefined) call.on("metadata", greeted);
    return () => call.cancel();
  }

  open({ path, headers, timeoutMs, greeted }: CallStart, listener: CallListener): OpenCall {
    // On the wire, a server-streaming call is just a bidirectional call with one request.
    const call = this.#client.makeBidiStreamRequest(
      path,
      asBuffer,
      asIs,
      metadataOf(headers),
      deadlineIn(timeoutMs),
    );
    if (greeted !== undefined) call.on("metadata", greeted);
    call.on("data", (message: Buffer) => listener.received(message));
    reportEnd(call, listener);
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
 * The gRPC library reports a successful call without a response as UNIMPLEMENTED. That status would
 * imply that the call had no effect, but it was executed, so report UNKNOWN instead.
 */
function endOf(error: CallEnd): CallEnd {
  const { code, details, metadata } = error;
  if (code !== CALL_STATUS.UNIMPLEMENTED || details !== "No message received") return error;
  return { code: CALL_STATUS.UNKNOWN, details, metadata };
}

/**
 * Reports the end of a call after all buffered data. The `status` event can fire before that data
 * is read, and `close` would wait for our side of the stream, which ends only after the peer's
 * side.
 */
function reportEnd(call: ClientDuplexStream<Uint8Array, Buffer>, listener: CallListener): void {
  let over: StatusObject | undefined;
  call.on("status", (end: StatusObject) => {
    over = end;
  });
  // `status` reports errors too, but an unhandled `error` event would crash the process.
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

/** The longest deadline that both peers support, in whole seconds: about 24.8 days. */
const deadlineMsMax = Math.floor(timerMsMax / 1_000) * 1_000;

function deadlineIn(timeoutMs: number | undefined): { deadline?: number } {
  if (timeoutMs === undefined) return {};
  return { deadline: Date.now() + Math.min(timeoutMs, deadlineMsMax) };
}

/** Returns a view without copying. */
function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function asIs(bytes: Buffer): Buffer {
  return bytes;
}

/**
 * Patches the credentials to report each socket as it connects. The gRPC library exposes its
 * sockets in no other way, and only the socket shows whether bytes are arriving.
 */
function withSocketListener(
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
