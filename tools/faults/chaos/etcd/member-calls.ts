import { nodeChannel } from "@d-engine/client/internal";
import type { DescMessage, MessageInitShape, MessageShape } from "@d-engine/proto";
import { create, fromBinary, toBinary } from "@d-engine/proto";
import { callStatusName, type NodeChannel } from "@d-engine/rpc";

/** A method of one of the services, with what goes in and what comes out. */
export interface Method<Request extends DescMessage, Response extends DescMessage> {
  readonly name: string;
  readonly parent: { readonly typeName: string };
  readonly input: Request;
  readonly output: Response;
}

/** What came of a call: an answer, or how it ended without one. */
export type Told<Response extends DescMessage> =
  | { readonly answer: MessageShape<Response> }
  | { readonly status: string; readonly text: string };

/** Calls of etcd's API at one member. */
export class MemberCalls {
  readonly #channel: NodeChannel;

  constructor(address: string) {
    this.#channel = nodeChannel(address, { answerBytesMax: -1 });
  }

  ask<Request extends DescMessage, Response extends DescMessage>(
    { name, parent, input, output }: Method<Request, Response>,
    request: MessageInitShape<Request>,
    timeoutMs: number,
  ): Promise<Told<Response>> {
    const call = { path: `/${parent.typeName}/${name}`, timeoutMs };
    return new Promise((resolve) => {
      this.#channel.ask(call, toBinary(input, create(input, request)), (end) => {
        if (end instanceof Uint8Array)
          resolve({ answer: fromBinary(output, Uint8Array.from(end)) });
        else resolve({ status: String(callStatusName(end.code)), text: end.details });
      });
    });
  }

  /** Sends one request; resolves when the stream has ended, or `signal` has aborted. */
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
          ended: () => resolve(),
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
