import type { CallHeaders, ReceivedHeaders } from "@d-engine/rpc";

/** Converts outgoing headers to the form in which the peer receives them. */
export function received(headers: CallHeaders): ReceivedHeaders {
  return {
    get: (name) => {
      const value = headers[name];
      return value === undefined ? [] : [value];
    },
  };
}
