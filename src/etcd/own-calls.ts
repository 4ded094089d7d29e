import {
  type ServedRequest,
  type ServedService,
  type UnaryRequest,
  wholeBody,
} from "../member/node/streams/served-call.ts";
import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "../wire/proto/index.ts";

interface Method<Request extends DescMessage, Response extends DescMessage> {
  readonly name: string;
  readonly parent: { readonly typeName: string };
  readonly input: Request;
  readonly output: Response;
}

/** The client's original call. Internal calls use its permissions and are canceled with it. */
export type OnBehalf = Pick<ServedRequest, "caller" | "authority" | "headers"> &
  Pick<UnaryRequest, "signal">;

/**
 * Calls one of this node's own services from a higher-level service such as Lock, and rejects with
 * the called service's errors. Each call gets the node's request timeout, regardless of the
 * caller's deadline.
 */
export type InternalCall = <Request extends DescMessage, Response extends DescMessage>(
  method: Method<Request, Response>,
  request: MessageInitShape<Request>,
  call: OnBehalf,
) => Promise<MessageShape<Response>>;

export function ownCalls(services: readonly ServedService[]): InternalCall {
  return async ({ name, parent, input, output }, request, call) => {
    const served = services.find(({ service }) => service.typeName === parent.typeName);
    const serve = served?.unary?.[name];
    if (serve === undefined) throw new TypeError(`this node does not serve ${name}`);
    const { caller, authority, headers, signal } = call;
    const answer = await serve(toBinary(input, create(input, request)), {
      ...{ path: `/${parent.typeName}/${name}`, caller, authority, headers, signal },
      ...{ greet: () => undefined, timeoutMs: undefined },
    });
    return fromBinary(output, await wholeBody(answer));
  };
}
