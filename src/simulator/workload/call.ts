import type { Consistency } from "../../client/api/client-types.ts";
import type { HistoryOperation } from "../checkers/history.ts";

/** An operation that a client is about to send. */
export type Request = Pick<HistoryOperation, "op" | "key" | "value" | "expect"> & {
  readonly consistency: Consistency;
};

/** The result of a request. */
export type Answer =
  | ({ readonly status: "ok" } & Pick<HistoryOperation, "value" | "done" | "rev">)
  | { readonly status: "unknown" }
  | { readonly status: "fail" };

/** A finished call. */
export interface Call {
  readonly answer: Answer;
  /** The process that handled the call, as `node.incarnation`. */
  readonly node: string;
  readonly nodeId: number;
  readonly callMs: number;
  readonly endMs: number;
}

/** How a client reaches the cluster. */
export interface Caller {
  /** Makes one call. Returns `undefined` if no node was available, and rejects only on a bug. */
  call(request: Request): Promise<Call | undefined>;
}

/** Encodes a key or value. Simulations use only ASCII. */
export function toBytes(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i += 1) bytes[i] = text.charCodeAt(i);
  return bytes;
}

/** Strips a value's padding, leaving the name of the attempt that wrote it. */
export function toName(bytes: Uint8Array): string {
  let end = bytes.length;
  while (end > 0 && bytes[end - 1] === space) end -= 1;
  let text = "";
  for (let i = 0; i < end; i += 1) text += String.fromCharCode(bytes[i]!);
  return text;
}

/** Encodes `name`, padded with spaces to at least `length` bytes. */
export function padded(name: string, length: number): Uint8Array {
  const bytes = new Uint8Array(Math.max(name.length, length)).fill(space);
  for (let i = 0; i < name.length; i += 1) bytes[i] = name.charCodeAt(i);
  return bytes;
}

const space = 0x20;
