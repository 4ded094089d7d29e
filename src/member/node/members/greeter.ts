import { peer } from "../../../wire/proto/index.ts";
import { CALL_STATUS, callStatusName } from "../../../wire/rpc/call-status.ts";
import type { CallChannel, ReceivedHeaders } from "../../../wire/rpc/call-types.ts";
import type { Greet } from "./introduction.ts";

/**
 * A short timeout is enough: a live member responds quickly, and the handshake is retried anyway.
 */
const greetTimeoutMs = 1_000;

const greetPath = `/${peer.GreetingService.typeName}/${peer.GreetingService.method.greet.name}`;

const noHeaders: ReceivedHeaders = { get: () => [] };

/** Creates a handshake function that uses a new connection from `open` for each request. */
export function greeter(open: (address: string) => CallChannel | Promise<CallChannel>): Greet {
  return async (address, request, headers) => {
    const channel = await open(address);
    return await new Promise((resolve) => {
      let responseHeaders = noHeaders;
      const call = {
        path: greetPath,
        headers,
        timeoutMs: greetTimeoutMs,
        greeted: (received: ReceivedHeaders) => {
          responseHeaders = received;
        },
      };
      channel.ask(call, request, (answer) => {
        channel.close();
        if (answer instanceof Uint8Array) resolve({ body: answer, headers: responseHeaders });
        else resolve(whyNot(answer));
      });
    });
  };
}

function whyNot({ code, details }: { readonly code: number; readonly details: string }): string {
  switch (code) {
    case CALL_STATUS.UNAVAILABLE:
    case CALL_STATUS.DEADLINE_EXCEEDED:
      return "no answer";
    case CALL_STATUS.UNIMPLEMENTED:
      return "it is not a d-engine member, or runs a release older than 0.6.0";
    default:
      return `${callStatusName(code)}: ${details}`;
  }
}
