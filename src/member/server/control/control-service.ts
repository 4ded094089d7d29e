import { EngineError } from "../../../base/errors.ts";
import type { AdminCaller } from "../../../client/remote/admin/admin-caller.ts";
import { create, fromBinary, local, toBinary } from "../../../wire/proto/index.ts";
import { pathOf } from "../../../wire/rpc/method-path.ts";
import { decodeRequest } from "../../node/streams/decode-request.ts";
import type { ServedService, ServeUnary } from "../../node/streams/served-call.ts";
import { type ControlPort, type ControlRequest, effectOf, optionsOf } from "./control-calls.ts";
import { receivedError, type SentError, sendable, sentError } from "./sendable.ts";

/** Serves control requests to the other processes that share the data directory. */
export function controlService(port: ControlPort): ServedService {
  const Call: ServeUnary = async (bytes, { signal }) => {
    const request = requestOf(decodeRequest(local.PayloadSchema, bytes).json);
    const response = await port(request, signal).then(
      (result): Response => ({ result }),
      (error: unknown): Response => ({ error: sentError(error) }),
    );
    return { body: encode(response) };
  };
  return { service: local.ControlService, ownCodes: true, unary: { Call } };
}

/** Extra time for the host's own timeout to fire first, since its error says more. */
const slackMs = 1_000;
/** The default timeout of calls whose duration depends on the size of the store. */
const longCallMs = 600_000;
const longCalls: ReadonlySet<string> = new Set([
  "admin.backUp",
  "admin.compact",
  "admin.saveSnapshot",
  "admin.space",
  "admin.verify",
  "readDownload",
]);

/** Sends a control request to the host. `timeoutMs` applies unless the request sets its own. */
export async function callHost(
  caller: AdminCaller,
  request: ControlRequest,
  { signal, timeoutMs }: { readonly signal: AbortSignal | undefined; readonly timeoutMs: number },
): Promise<unknown> {
  const own = optionsOf(request.args)?.timeoutMs;
  const usualMs = longCalls.has(request.method) ? longCallMs : timeoutMs;
  const response = await caller.run(
    {
      // Reading a download advances it, so it must not be retried either.
      operation: request.method === "readDownload" ? "write" : (effectOf(request.method) ?? "read"),
      route: "any",
      path: pathOf(local.ControlService.method.call),
      body: encode(sendable(request)),
      decode: (body) => parse(fromBinary(local.PayloadSchema, body).json) as Response,
    },
    {
      timeoutMs: (typeof own === "number" && own > 0 ? own : usualMs) + slackMs,
      ...(signal && { signal }),
    },
  );
  if (response.error !== undefined) throw receivedError(response.error);
  return response.result;
}

interface Response {
  readonly result?: unknown;
  readonly error?: SentError;
}

function requestOf(json: string): ControlRequest {
  try {
    const request = parse(json) as ControlRequest;
    if (typeof request.method === "string" && Array.isArray(request.args)) return request;
  } catch (cause) {
    throw new EngineError("INVALID_REQUEST", "the control request is not valid JSON", { cause });
  }
  throw new EngineError("INVALID_REQUEST", "a control request needs a method and arguments");
}

function encode(value: object): Uint8Array {
  return toBinary(
    local.PayloadSchema,
    create(local.PayloadSchema, { json: JSON.stringify(tagged(value)) }),
  );
}

/** Replaces what JSON cannot express with tagged objects. */
function tagged(value: unknown): unknown {
  if (value instanceof Uint8Array) return { $bytes: Buffer.from(value).toString("base64") };
  if (value === undefined) return { $undefined: true };
  if (typeof value === "number" && !Number.isFinite(value)) return { $number: String(value) };
  if (typeof value === "bigint") return String(value);
  if (Array.isArray(value)) return value.map(tagged);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, tagged(field)]));
}

function parse(json: string): unknown {
  return untagged(JSON.parse(json));
}

function untagged(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(untagged);
  if (typeof value !== "object" || value === null) return value;
  if ("$bytes" in value) return new Uint8Array(Buffer.from(String(value.$bytes), "base64"));
  if ("$undefined" in value) return undefined;
  if ("$number" in value) return Number(value.$number);
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, untagged(field)]));
}
