import { CALL_STATUS } from "../call-status.js";
import type { CallEnd } from "../call-types.js";
import { H2_CODE } from "../http2/frame-types.js";
import { HeaderList } from "../http2/header-list.js";
import type { BrokenStream } from "../http2/http2-stream.js";

const nothing = new HeaderList([], false);

/** An end that this process has found, and no other told of. */
export function endedHere(status: keyof typeof CALL_STATUS, details: string): CallEnd {
  return { code: CALL_STATUS[status], details, metadata: nothing };
}

/** What the last headers of a call say. */
export function endOfHeaders(headers: HeaderList): CallEnd {
  const status = headers.first("grpc-status");
  if (/^\d{1,3}$/.test(status)) {
    const details = decoded(headers.first("grpc-message"));
    return { code: Number(status), details, metadata: headers };
  }
  const httpStatus = headers.first(":status");
  const code = CALL_STATUS[statusOfHttp(httpStatus)];
  const details =
    httpStatus === ""
      ? "the call ended without a status"
      : `Received HTTP status code ${httpStatus}`;
  return { code, details, metadata: headers };
}

/** What came instead of an answer of gRPC, from a proxy or another server. */
function statusOfHttp(status: string): keyof typeof CALL_STATUS {
  switch (status) {
    case "400":
      return "INTERNAL";
    case "401":
      return "UNAUTHENTICATED";
    case "403":
      return "PERMISSION_DENIED";
    case "404":
      return "UNIMPLEMENTED";
    case "429":
    case "502":
    case "503":
    case "504":
      return "UNAVAILABLE";
    default:
      return "UNKNOWN";
  }
}

/** A call whose stream was broken off. Only the other end can know what it had done by then. */
export function endOfBroken({ code, isUntouched, reason }: BrokenStream): CallEnd {
  if (isUntouched) return endedHere("UNAVAILABLE", "the node took up no more calls");
  switch (code) {
    case undefined:
      return endedHere("UNAVAILABLE", `Connection dropped${reason ? `: ${reason}` : ""}`);
    case H2_CODE.cancel:
      return endedHere("CANCELLED", "the call was canceled by the node");
    case H2_CODE.enhanceYourCalm:
      return endedHere("RESOURCE_EXHAUSTED", "the node broke the call off for what it takes");
    default:
      return endedHere("INTERNAL", `Received RST_STREAM with code ${code}`);
  }
}

/** Bytes that headers cannot have come as two hexadecimal digits behind a percent sign. */
function decoded(text: string): string {
  if (!text.includes("%")) return text;
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
