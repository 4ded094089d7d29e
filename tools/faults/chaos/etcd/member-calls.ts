import { nodeChannel } from "../../../../src/client/connections/default-ports.ts";
import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "../../../../src/wire/proto/index.ts";
import { callStatusName } from "../../../../src/wire/rpc/call-status.ts";
import type { NodeChannel } from "../../../../src/wire/rpc/call-types.ts";

/** A gRPC method with its request and response types. */
export interface Method<Request extends DescMessage, Response extends DescMessage> {
  readonly name: string;
  readonly parent: { readonly typeName: string };
  readonly input: Request;
  readonly output: Response;
}

/** The result of a call: a response or an error status. */
export type CallResult<Response extends DescMessage> =
  { readonly answer: MessageShape<Response> } | { readonly status: string; readonly text: string };

/** Calls the etcd API of one member. */
export class MemberCalls {
  readonly #channel: NodeChannel;

  constructor(address: string) {
    this.#channel = nodeChannel(address, { answerBytesMax: -1 });
  }

  ask<Request extends DescMessage, Response extends DescMessage>(
    { name, parent, input, output }: Method<Request, Response>,
    request: MessageInitShape<Request>,
    timeoutMs: number,
  ): Promise<CallResult<Response>> {
    const call = { path: `/${parent.typeName}/${name}`, timeoutMs };
    return new Promise((resolve) => {
      this.#channel.ask(call, toBinary(input, create(input, request)), (end) => {
        if (end instanceof Uint8Array)
          resolve({ answer: fromBinary(output, Uint8Array.from(end)) });
        else resolve({ status: String(callStatusName(end.code)), text: end.details });
      });
    });
  }

  /** Opens a stream and sends one request. Resolves when the stream ends or `signal` aborts. */
  follow<Request extends DescMessage, Response extends DescMessage>(
    { name, parent, input, output }: Method<Request, Response>,
    request: MessageInitShape<Request>,
    received: (answer: MessageShape<Response>) => void,
    signal: AbortSignal,
  ): Promise<void> {
    return new Promise((resolve) => {
      const call = this.#channel.open(
        { path: `/${parent.typeName}/${name}` },
        {
          received: (message) => received(fromBinary(output, Uint8Array.from(message))),
          ended: () => {
            signal.removeEventListener("abort", stop);
            resolve();
          },
        },
      );
      const stop = (): void => {
        call.cancel();
        resolve();
      };
      if (signal.aborted) return stop();
      signal.addEventListener("abort", stop, { once: true });
      call.send(toBinary(input, create(input, request)));
    });
  }

  close(): void {
    this.#channel.close();
  }
}
