import type { IncomingMessage } from "node:http";
import { backoffMs, type Clock, EngineError, sleep } from "@d-engine/core";
import aws4 from "aws4";
import { type RequestTimeouts, sendRequest } from "../../wire/http-request.js";
import { readAccount, type S3Account, type Variables } from "./s3-account.js";
import { S3Error } from "./s3-error.js";
import { elements } from "./xml.js";

/** The endpoint, credentials and limits of a client. */
export interface S3Access {
  /** The `backupEndpoint` setting. */
  readonly endpoint: string;
  readonly variables: Variables;
  readonly clock: Pick<Clock, "wallMs" | "setTimer" | "keepProcess">;
  /** Ends all requests, which then reject with its reason. */
  readonly signal: AbortSignal;
  readonly onRetry?: () => void;
  readonly timeouts?: RequestTimeouts;
}

export interface S3Request {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  /** Empty for a request to the bucket. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** The root element of a complete response, if the response has a body. */
  readonly root?: string;
}

const attemptsMax = 5;
const retryPolicy = { firstMs: 200, maxMs: 5_000 };
const defaultTimeouts = { silenceMs: 30_000, totalMs: 15 * 60_000 };
/** A page of 1,000 long keys has about 2 MB. */
const xmlBytesMax = 8 * 1024 * 1024;
const lastRequestMs = 1_000;

/**
 * Sends signed requests to one bucket, and retries those that fail for a transient reason.
 *
 * Backups need only a few operations, and an SDK would be too large for the package.
 */
export class S3Client {
  readonly #bucket: string;
  readonly #access: S3Access;
  readonly #account: S3Account;

  constructor(bucket: string, access: S3Access) {
    this.#bucket = bucket;
    this.#access = access;
    this.#account = readAccount(bucket, access.endpoint, access.variables);
  }

  describe(key: string): string {
    return `s3://${this.#bucket}/${key}`;
  }

  /** Resolves to the body and the ETag of a successful response. */
  async call(request: S3Request): Promise<{ readonly xml: string; readonly etag: string }> {
    for (let failures = 0; ; failures++) {
      try {
        const response = await this.#send(request);
        const xml = await readText(response);
        // CompleteMultipartUpload sends its status first, and may fail afterwards.
        if (/^\s*(<\?xml[^>]*>\s*)?<Error[\s>]/.test(xml))
          throw this.#refusal(request, response, xml);
        if (request.root !== undefined && elements(xml, request.root).length === 0) {
          throw new Error(`the response has no complete ${request.root}`);
        }
        return { xml, etag: response.headers.etag ?? "" };
      } catch (error) {
        await this.#beforeRetry(request, error, failures);
      }
    }
  }

  /** Makes one short attempt, even if the signal has aborted. Resolves to whether it succeeded. */
  async tryOnce(request: S3Request): Promise<boolean> {
    const timeouts = { silenceMs: lastRequestMs, totalMs: lastRequestMs };
    const sent = this.#send(request, new AbortController().signal, timeouts).then(readText);
    return (await Promise.allSettled([sent]))[0].status === "fulfilled";
  }

  /** Streams an object. A broken download continues where it stopped. */
  async *download(key: string): AsyncGenerator<Uint8Array> {
    let offset = 0;
    for (let failures = 0; ; failures++) {
      const headers = offset === 0 ? {} : { range: `bytes=${offset}-` };
      const request = { method: "GET", key, headers } as const;
      try {
        const response = await this.#send(request);
        // A server may ignore the range.
        let position = response.statusCode === 206 ? offset : 0;
        for await (const piece of response as AsyncIterable<Buffer>) {
          position += piece.length;
          if (position <= offset) continue;
          const fresh = piece.subarray(piece.length - (position - offset));
          [offset, failures] = [position, 0];
          yield fresh;
        }
        return;
      } catch (error) {
        await this.#beforeRetry(request, error, failures);
      }
    }
  }

  /** Resolves to a response with a 2xx status. */
  async #send(
    request: S3Request,
    signal = this.#access.signal,
    timeouts = this.#access.timeouts ?? defaultTimeouts,
  ): Promise<IncomingMessage> {
    const { method, key, query = {}, body } = request;
    const { bucketUrl: origin, region, credentials } = this.#account;
    const { clock } = this.#access;
    const base = origin.pathname.replace(/\/$/, "");
    const resource = key === "" ? base || "/" : `${base}/${key.split("/").map(encoded).join("/")}`;
    const search = Object.entries(query).map(([name, value]) => `${name}=${encoded(value)}`);
    const path = search.length === 0 ? resource : `${resource}?${search.join("&")}`;
    const date = new Date(clock.wallMs()).toISOString().replace(/[-:]|\.\d+/g, "");
    const unsigned = { ...request.headers, "X-Amz-Date": date };
    const signing = { service: "s3", region, host: origin.host, method, path, headers: unsigned };
    const { headers = {} } = aws4.sign({ ...signing, body: body as Buffer }, credentials);
    const outgoing = { origin, method, path, headers, body, signal };
    const response = await sendRequest(outgoing, timeouts, clock);
    if (response.statusCode! < 300) return response;
    throw this.#refusal(request, response, await readText(response));
  }

  /** Waits before the next attempt, or throws if there should be none. */
  async #beforeRetry(request: S3Request, error: unknown, failures: number): Promise<void> {
    const { signal, clock, onRetry } = this.#access;
    signal.throwIfAborted();
    const isLast = failures + 1 >= attemptsMax;
    if (error instanceof S3Error && (isLast || !error.isTransient)) throw error;
    if (isLast) {
      const { message, code } = error as NodeJS.ErrnoException;
      throw new EngineError(
        "STORAGE_IO_ERROR",
        `${this.#what(request)} failed ${attemptsMax} times: ${message || code}; ` +
          `check the connection to ${this.#account.bucketUrl.origin}`,
        { outcome: request.method === "GET" ? "rejected" : "unknown" },
      );
    }
    onRetry?.();
    await sleep(clock, backoffMs(retryPolicy, failures, Math.random()), { signal });
  }

  #refusal(request: S3Request, response: IncomingMessage, body: string): S3Error {
    return new S3Error(this.#what(request), response, body, this.#account.credentials);
  }

  #what({ method, key }: S3Request): string {
    return `${method} ${this.describe(key)}`;
  }
}

/** Percent-encodes all but the unreserved characters of RFC 3986, as Signature Version 4 does. */
function encoded(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (mark) => `%${mark.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

async function readText(response: AsyncIterable<Buffer>): Promise<string> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of response) {
    bytes += piece.length;
    if (bytes > xmlBytesMax) throw new Error(`the response exceeds ${xmlBytesMax} bytes`);
    pieces.push(piece);
  }
  return Buffer.concat(pieces).toString();
}
