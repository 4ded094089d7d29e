import { DECODE_OPTIONS } from "../../src/member/node/streams/decode-request.ts";
import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "../../src/wire/proto/index.ts";
import { callStatusName } from "../../src/wire/rpc/call-status.ts";
import type { CallHeaders, NodeChannel } from "../../src/wire/rpc/call-types.ts";
import type { CallResult, EtcdLike, Method, Stream } from "./bed.ts";

/** A client for etcd, or for a node that serves the etcd API. */
export class EtcdChannel implements EtcdLike {
  readonly #channel: NodeChannel;
  readonly #headers: CallHeaders;

  constructor(channel: NodeChannel, headers: CallHeaders = {}) {
    this.#channel = channel;
    this.#headers = headers;
  }

  /** Returns a client that sends this token, or none. */
  as(token: string | undefined): Pick<EtcdLike, "ask"> {
    return new EtcdChannel(this.#channel, token === undefined ? {} : { token });
  }

  open<Request extends DescMessage, Response extends DescMessage>(
    { name, parent, input, output }: Method<Request, Response>,
    received: (answer: MessageShape<Response>) => void,
  ): Stream<Request> {
    const path = `/${parent.typeName}/${name}`;
    const call = this.#channel.open(
      { path },
      {
        received: (message) => received(fromBinary(output, Uint8Array.from(message))),
        ended: () => undefined,
      },
    );
    return {
      send: (request) => call.send(toBinary(input, create(input, request))),
      close: () => call.cancel(),
    };
  }

  ask<Request extends DescMessage, Response extends DescMessage>(
    { name, parent, input, output }: Method<Request, Response>,
    request: MessageInitShape<Request>,
  ): Promise<CallResult<Response>> {
    const path = `/${parent.typeName}/${name}`;
    return new Promise((resolve) => {
      this.#channel.ask(
        { path, timeoutMs: 30_000, headers: this.#headers },
        toBinary(input, create(input, request)),
        (end) => {
          if (end instanceof Uint8Array)
            resolve({ answer: fromBinary(output, Uint8Array.from(end), DECODE_OPTIONS) });
          else resolve({ status: String(callStatusName(end.code)), text: end.details });
        },
      );
    });
  }

  close(): void {
    this.#channel.close();
  }
}
