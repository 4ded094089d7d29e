import type { TransportRequest } from "@d-engine/client/internal";
import { decodeKvQuery, decodeWriteCommand } from "@d-engine/codec";
import { assertNever } from "@d-engine/core";

/** Formats a request for the trace. */
export function describeRequest(request: TransportRequest): string {
  switch (request.kind) {
    case "write": {
      const command = decodeWriteCommand(request.command);
      return JSON.stringify(command, (_name, value: unknown) =>
        value instanceof Uint8Array ? textOf(value) : value,
      );
    }
    case "read":
      return `${request.keys.map(textOf).join(", ")} ${request.consistency ?? ""}`;
    case "scan":
      return `${textOf(request.prefix)}* ${request.consistency ?? ""}`;
    case "query":
      return `${decodeKvQuery(request.query).kind} ${request.consistency ?? ""}`;
    case "metadata":
      return "";
    default:
      return assertNever(request);
  }
}

const shownBytes = 60;

/** Shows printable ASCII, and replaces other bytes with dots. */
function textOf(bytes: Uint8Array): string {
  const shown = Array.from(bytes.subarray(0, shownBytes), (byte) =>
    byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : ".",
  ).join("");
  return bytes.length > shownBytes ? `${shown}… (${bytes.length} bytes)` : shown;
}
