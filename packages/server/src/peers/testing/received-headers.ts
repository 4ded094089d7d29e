import type { CallHeaders, ReceivedHeaders } from "@d-engine/rpc";

/** Headers as the other side gets them. */
export function received(headers: CallHeaders): ReceivedHeaders {
  return {
    get: (name) => {
      const value = headers[name];
      return value === undefined ? [] : [value];
    },
  };
}
