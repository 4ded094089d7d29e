import { Client, credentials, Metadata, type StatusObject, status } from "@grpc/grpc-js";

/** Everything that a call received. */
export interface Outcome {
  /** The name of the gRPC status; `undefined` if the call was canceled after a message. */
  readonly status: string | undefined;
  readonly details: string;
  /** Response headers and trailers. */
  readonly headers: Readonly<Record<string, string>>;
  readonly messages: readonly Buffer[];
}

export interface RawCallOptions {
  readonly headers?: Readonly<Record<string, string>>;
  /** Does not half-close after the request. */
  readonly keepOpen?: boolean;
  /** Cancels the call after the first message that matches. */
  readonly until?: (message: Buffer) => boolean;
  /** Called when the server has accepted the call. */
  readonly onAccepted?: () => void;
}

/** Calls any kind of method (`package.Service/Method`) with at most one request. */
export function rawCall(
  address: string,
  method: string,
  request: Uint8Array | undefined,
  { headers = {}, keepOpen = false, until, onAccepted }: RawCallOptions = {},
): Promise<Outcome> {
  const client = new Client(address, credentials.createInsecure(), {
    "grpc.use_local_subchannel_pool": 1,
  });
  const metadata = new Metadata();
  for (const [name, value] of Object.entries(headers)) metadata.set(name, value);
  const encode = (bytes: Uint8Array): Buffer => Buffer.from(bytes);
  const call = client.makeBidiStreamRequest(`/${method}`, encode, encode, metadata);
  if (request !== undefined) call.write(request);
  if (!keepOpen) call.end();
  const received: Record<string, string> = {};
  const messages: Buffer[] = [];
  const note = (more: Metadata): void => void Object.assign(received, more.getMap());
  return new Promise((resolve) => {
    const finish = (name: string | undefined, details: string): void => {
      resolve({ status: name, details, headers: received, messages });
      call.cancel();
      client.close();
    };
    call.on("metadata", (more: Metadata) => {
      note(more);
      onAccepted?.();
    });
    call.on("data", (message: Buffer) => {
      messages.push(message);
      if (until?.(message) === true) finish(undefined, "");
    });
    // The status event carries the same information.
    call.on("error", () => undefined);
    call.on("status", ({ code, details, metadata: trailers }: StatusObject) => {
      note(trailers);
      // Messages that came with the status are emitted after it.
      setImmediate(() => finish(status[code], details));
    });
  });
}

/** Joins the whole outcome into one string, so that tests can search it for leaked data. */
export function disclosedBy({ details, headers, messages }: Outcome): string {
  return [
    details,
    JSON.stringify(headers),
    ...messages.map((one) => one.toString("latin1")),
  ].join();
}
