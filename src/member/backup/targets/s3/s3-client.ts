import type { IncomingMessage } from "node:http";
import aws4 from "aws4";
import { EngineError } from "../../../../base/errors.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import { backoffMs } from "../../../../base/timing/backoff.ts";
import { sleep } from "../../../../base/timing/sleep.ts";
import { CredentialsError } from "./backup-credentials.ts";
import { CredentialCache, type SourcedCredentials } from "./credential-cache.ts";
import { type RequestTimeouts, readText, sendRequest } from "./http-request.ts";
import { readAccount, type S3Account, type Variables } from "./s3-account.ts";
import { S3Error } from "./s3-error.ts";
import { elements } from "./xml.ts";

/** The endpoint, credentials and limits of a client. */
export interface S3Access {
  /** The `backupEndpoint` setting. */
  readonly endpoint: string;
  /** The `backupRegion` setting. */
  readonly region?: string;
  readonly variables: Variables;
  /** By default, the client has its own cache for the credentials that `variables` select. */
  readonly credentials?: CredentialCache;
  readonly clock: Pick<Clock, "wallMs" | "setTimer" | "keepProcess">;
  /** Ends all requests, which then reject with its reason. */
  readonly signal: AbortSignal;
  readonly onRetry?: () => void;
  /** Called for each write whose response shows that the bucket keeps versions. */
  readonly onVersioned?: (bucket: string) => void;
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

/** A response with a 2xx status, and the credentials of its request. */
interface Accepted {
  readonly response: IncomingMessage;
  readonly credentials: SourcedCredentials;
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
  readonly #credentials: CredentialCache;

  constructor(bucket: string, access: S3Access) {
    this.#bucket = bucket;
    this.#access = access;
    this.#account = readAccount(bucket, access.endpoint, access.variables, access.region);
    this.#credentials = access.credentials ?? new CredentialCache(access);
  }

  describe(key: string): string {
    return `s3://${this.#bucket}/${key}`;
  }

  /** Resolves to the body and the ETag of a successful response. */
  async call(request: S3Request): Promise<{ readonly xml: string; readonly etag: string }> {
    for (let failures = 0; ; failures++) {
      try {
        const { response, credentials } = await this.#send(request);
        const xml = await readText(response, xmlBytesMax);
        // CompleteMultipartUpload sends its status first, and may fail afterwards.
        if (/^\s*(<\?xml[^>]*>\s*)?<Error[\s>]/.test(xml))
          throw new S3Error(this.#what(request), response, xml, credentials);
        if (request.root !== undefined && elements(xml, request.root).length === 0) {
          throw new Error(`the response has no complete ${request.root}`);
        }
        // The id is "null" while versioning is suspended.
        const version = response.headers["x-amz-version-id"] || "null";
        if (version !== "null") this.#access.onVersioned?.(this.#bucket);
        return { xml, etag: response.headers.etag ?? "" };
      } catch (error) {
        await this.#beforeRetry(request, error, failures);
      }
    }
  }

  /** Makes one short attempt, even if the signal has aborted. Resolves to whether it succeeded. */
  async tryOnce(request: S3Request): Promise<boolean> {
    const late = new AbortController();
    const timer = this.#access.clock.setTimer(lastRequestMs, () => late.abort());
    try {
      await readText((await this.#send(request, late.signal)).response, xmlBytesMax);
      return true;
    } catch {
      return false;
    } finally {
      timer.cancel();
    }
  }

  /** Streams an object. A broken download continues where it stopped. */
  async *download(key: string): AsyncGenerator<Uint8Array> {
    let offset = 0;
    for (let failures = 0; ; failures++) {
      const headers = offset === 0 ? {} : { range: `bytes=${offset}-` };
      const request = { method: "GET", key, headers } as const;
      try {
        const { response } = await this.#send(request);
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

  /** Sends a request, and once more if its credentials are refused and there are newer ones. */
  async #send(request: S3Request, signal = this.#access.signal): Promise<Accepted> {
    const credentials = await this.#credentials.get(signal);
    try {
      return await this.#sendSigned(request, credentials, signal);
    } catch (error) {
      if (!(error instanceof S3Error && error.refusesCredentials)) throw error;
      const renewed = await this.#credentials.replace(credentials, signal);
      if (renewed === undefined) throw error;
      this.#access.onRetry?.();
      return await this.#sendSigned(request, renewed, signal);
    }
  }

  async #sendSigned(
    request: S3Request,
    credentials: SourcedCredentials,
    signal: AbortSignal,
  ): Promise<Accepted> {
    const { method, key, query = {}, body } = request;
    const { bucketUrl: origin, region } = this.#account;
    const { clock, timeouts = defaultTimeouts } = this.#access;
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
    if (response.statusCode! < 300) return { response, credentials };
    const xml = await readText(response, xmlBytesMax);
    throw new S3Error(this.#what(request), response, xml, credentials);
  }

  /** Waits before the next attempt, or throws if there should be none. */
  async #beforeRetry(request: S3Request, error: unknown, failures: number): Promise<void> {
    const { signal, clock, onRetry } = this.#access;
    signal.throwIfAborted();
    if (error instanceof CredentialsError) throw error;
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
