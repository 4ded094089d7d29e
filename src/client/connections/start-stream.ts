import { type EngineError, isEngineError } from "../../base/errors.ts";
import { client, kvService } from "../../wire/proto/index.ts";
import { CALL_STATUS } from "../../wire/rpc/call-status.ts";
import type { CallChannel, CallEnd, CallHeaders } from "../../wire/rpc/call-types.ts";
import { pathOf } from "../../wire/rpc/method-path.ts";
import { failureOfStatus } from "../protocol/call-failure.ts";
import type {
  TransportFailure,
  TransportStreamInputs,
  TransportStreamKind,
  TransportStreamMessages,
} from "../protocol/client-transport.ts";
import { decodeWatchOutputs, encodeWatchInput } from "../protocol/watch-wire.ts";
import { decodeMembershipSnapshot } from "../protocol/wire-messages.ts";
import type { InboundStream } from "./inbound-stream.ts";

/** The wire format of one kind of stream. */
interface StreamFormat<Kind extends TransportStreamKind> {
  readonly path: string;
  /** The single request of a server-streaming call, or `undefined` for a bidirectional stream. */
  readonly request: Uint8Array | undefined;
  encode(input: TransportStreamInputs[Kind]): Uint8Array;
  /** Decodes one wire message into its stream messages, in order. */
  decode(body: Uint8Array): readonly TransportStreamMessages[Kind][];
}

const FORMATS: { readonly [Kind in TransportStreamKind]: StreamFormat<Kind> } = {
  watchMembership: {
    path: pathOf(client.RaftClientService.method.watchMembership),
    request: new Uint8Array(0), // this client has no id
    encode: (input) => input,
    decode: (body) => [decodeMembershipSnapshot(body)],
  },
  watch: {
    path: pathOf(kvService.KvService.method.watch),
    request: undefined,
    encode: encodeWatchInput,
    decode: decodeWatchOutputs,
  },
};

/** Parameters for opening a stream to one node. */
export interface StreamStart<Kind extends TransportStreamKind> {
  readonly kind: Kind;
  /** Used in error messages. */
  readonly address: string;
  readonly headers: CallHeaders | undefined;
  /** Lets the caller inspect or replace the failure before the consumer sees it. */
  readonly review: (failure: TransportFailure) => Promise<TransportFailure>;
  /** Fallback for a node that does not implement this stream. `sent` is the input sent so far. */
  readonly otherwise?: ((sent: readonly TransportStreamInputs[Kind][]) => void) | undefined;
}

/**
 * Opens a stream on a connected channel and feeds `stream` from it. A slow consumer pauses the
 * call, so backpressure reaches the node.
 */
export function startStream<Kind extends TransportStreamKind>(
  channel: CallChannel,
  { kind, address, headers, review, otherwise }: StreamStart<Kind>,
  stream: InboundStream<TransportStreamMessages[Kind], TransportStreamInputs[Kind]>,
): void {
  if (stream.isOver) return;
  const form: StreamFormat<Kind> = FORMATS[kind];
  /** Input kept for the fallback until the node responds. */
  let sent: TransportStreamInputs[Kind][] | undefined = otherwise && [];
  const call = channel.open(
    { path: form.path, headers },
    {
      received: (body) => {
        sent = undefined;
        try {
          const messages = form.decode(body);
          for (const each of messages) stream.received(each, body.length / messages.length);
        } catch (error) {
          stream.ended(unreadable(address, error));
          call.cancel();
        }
      },
      ended: (end) => {
        if (end.code === CALL_STATUS.UNIMPLEMENTED && sent !== undefined) {
          otherwise?.(sent);
          return;
        }
        void review(failureOf(address, end)).then((failure) => stream.ended(failure));
      },
    },
  );
  if (form.request !== undefined) {
    call.send(form.request);
    call.end();
  }
  stream.from({
    send: (input) => {
      sent?.push(input);
      call.send(form.encode(input));
    },
    pause: () => call.pause(),
    resume: () => call.resume(),
    cancel: () => call.cancel(),
  });
}

function failureOf(address: string, end: CallEnd): TransportFailure {
  if (end.code !== CALL_STATUS.OK) return failureOfStatus(address, end);
  return { kind: "lost", message: `${address}: the stream has ended` };
}

function unreadable(address: string, error: unknown): TransportFailure {
  if (!isEngineError(error)) throw error;
  const { code, message, cause }: EngineError = error;
  return { kind: "refused", code, message: `${address}: ${message}`, cause };
}
