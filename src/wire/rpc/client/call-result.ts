import { CALL_STATUS } from "../call-status.ts";
import type { CallEnd } from "../call-types.ts";
import { H2_CODE } from "../http2/frame-types.ts";
import { HeaderList } from "../http2/header-list.ts";
import type { BrokenStream } from "../http2/http2-stream.ts";

const nothing = new HeaderList([], false);

/** Builds a locally generated status. */
export function localStatus(status: keyof typeof CALL_STATUS, details: string): CallEnd {
  return { code: CALL_STATUS[status], details, metadata: nothing };
}

/** Builds the status of a call that never reached the server, or that the server refused. */
export function untouched(details: string): CallEnd {
  return { ...localStatus("UNAVAILABLE", details), isUntouched: true };
}

/** Extracts a call's status from its trailers. */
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

/** Maps the HTTP status of a non-gRPC response, such as a proxy error, to a gRPC status. */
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

/** Returns the status for a reset stream. The peer may have processed any part of the call. */
export function statusOfReset({ code, isUntouched, reason }: BrokenStream): CallEnd {
  if (isUntouched) return untouched("the node is not accepting new calls");
  switch (code) {
    case undefined:
      return localStatus("UNAVAILABLE", `Connection dropped${reason ? `: ${reason}` : ""}`);
    case H2_CODE.cancel:
      return localStatus("CANCELLED", "the call was canceled by the node");
    case H2_CODE.enhanceYourCalm:
      return localStatus(
        "RESOURCE_EXHAUSTED",
        "the node reset the call for excessive load (ENHANCE_YOUR_CALM)",
      );
    default:
      return localStatus("INTERNAL", `Received RST_STREAM with code ${code}`);
  }
}

/** Decodes the percent-encoding of `grpc-message`. */
function decoded(text: string): string {
  if (!text.includes("%")) return text;
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
