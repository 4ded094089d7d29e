import type { CallHeaders, ReceivedHeaders } from "../../../../wire/rpc/call-types.ts";

/** Converts outgoing headers to the form in which the peer receives them. */
export function received(headers: CallHeaders): ReceivedHeaders {
  return {
    get: (name) => {
      const value = headers[name];
      return value === undefined ? [] : [value];
    },
  };
}
