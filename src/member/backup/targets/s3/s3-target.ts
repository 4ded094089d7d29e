import { createHash, getFips, webcrypto } from "node:crypto";
import { EngineError } from "../../../../base/errors.ts";
import { realTime } from "../../../../base/timing/real-time.ts";
import { BACKUP_NAME_START } from "../../format/backup-name.ts";
import { inBlocks } from "../../format/in-blocks.ts";
import type { BackupTarget, TargetEntry } from "../backup-target.ts";
import type { S3Client, S3Request } from "./s3-client.ts";
import { S3Error } from "./s3-error.ts";
import { elements, escaped, textOf } from "./xml.ts";

/**
 * S3 allows at most 10,000 parts of 5 MiB to 5 GiB, and some services require equal sizes. The
 * size of a backup is only an estimate, so the parts leave room for eight times as much, and for at
 * least 43 GiB. Only beyond that do they grow.
 */
const parts = {
  bytesMin: 5 * 1024 * 1024,
  bytesMax: 2 ** 30,
  expected: 1_125,
  equal: 9_000,
  doubleEvery: 110,
};
const pagesMax = 1_000;
const binary = { "content-type": "application/octet-stream" };

/** The settings `backupSse` and `backupSseKeyId`. An empty string means not set. */
export interface ServerEncryption {
  readonly kind: string;
  readonly keyId: string;
}

type Query = Readonly<Record<string, string>>;

/** Keeps backups as objects under a prefix. An upload holds one part in memory. */
export class S3Target implements BackupTarget {
  readonly #client: S3Client;
  readonly #prefix: string;
  /** Headers for the request that creates an object. S3 refuses them on a part. */
  readonly #creation: Readonly<Record<string, string>>;

  constructor(client: S3Client, prefix: string, encryption?: ServerEncryption) {
    this.#client = client;
    this.#prefix = prefix;
    this.#creation = {
      ...binary,
      ...(encryption?.kind && { "x-amz-server-side-encryption": encryption.kind }),
      ...(encryption?.keyId && { "x-amz-server-side-encryption-aws-kms-key-id": encryption.keyId }),
    };
  }

  describe(name: string): string {
    return this.#client.describe(this.#prefix + name);
  }

  async list(after?: string): Promise<TargetEntry[]> {
    // By name, because some services begin a page with the last key of the previous one.
    const entries = new Map<string, TargetEntry>();
    const query = { "list-type": "2", prefix: this.#prefix + BACKUP_NAME_START };
    const from = after === undefined ? {} : { "start-after": this.#prefix + after };
    for await (const page of this.#pages(query, "ListBucketResult", objectsAfter, from)) {
      for (const object of elements(page, "Contents")) {
        const name = this.#nameOf(object);
        entries.set(name, { name, bytes: Number(textOf(object, "Size")) });
      }
    }
    return [...entries.values()];
  }

  async write(name: string, pieces: AsyncIterable<Uint8Array>, bytes: number): Promise<void> {
    const key = this.#prefix + name;
    const partBytes = partBytesOf(bytes, 0);
    const bytesOf = (part: number) => partBytesOf(bytes, part);
    // Encryption and framing add a little.
    const expectedBytes = Math.ceil(1.001 * bytes) + 1_024;
    const etags: string[] = [];
    let uploadId: string | undefined;
    try {
      for await (const { block, isLast } of inBlocks(pieces, partBytes, {
        expectedBytes,
        bytesOf,
      })) {
        const put = { method: "PUT", key, body: block, headers: await digestsOf(block) } as const;
        if (isLast && uploadId === undefined) {
          await this.#client.call({ ...put, headers: { ...put.headers, ...this.#creation } });
          return;
        }
        uploadId ??= await this.#begin(key);
        const query = { partNumber: String(etags.length + 1), uploadId };
        etags.push((await this.#client.call({ ...put, query })).etag);
      }
      await this.#complete(key, uploadId!, etags);
    } catch (error) {
      // If this fails too, `removeUnfinished` removes the parts before the next backup.
      if (uploadId !== undefined) await this.#client.tryOnce(abortOf(key, uploadId));
      throw error;
    }
  }

  read(name: string): AsyncIterable<Uint8Array> {
    return this.#client.download(this.#prefix + name);
  }

  async remove(name: string): Promise<void> {
    await this.#callUnlessGone({ method: "DELETE", key: this.#prefix + name });
  }

  async removeUnfinished(isOurs: (name: string) => boolean): Promise<void> {
    const root = "ListMultipartUploadsResult";
    const aborts: S3Request[] = [];
    // Without a prefix, because MinIO would take it for a whole key.
    for await (const page of this.#pages({ uploads: "" }, root, uploadsAfter)) {
      for (const upload of elements(page, "Upload")) {
        const name = this.#nameOf(upload);
        if (isOurs(name)) aborts.push(abortOf(this.#prefix + name, textOf(upload, "UploadId")));
      }
    }
    for (const abort of aborts) await this.#callUnlessGone(abort);
  }

  async #begin(key: string): Promise<string> {
    const root = "InitiateMultipartUploadResult";
    const headers = this.#creation;
    const request = { method: "POST", key, query: { uploads: "" }, headers, root } as const;
    return textOf((await this.#client.call(request)).xml, "UploadId");
  }

  /**
   * If the response to an earlier attempt was lost, the upload no longer exists but the object does.
   * If the upload was aborted instead, verification finds no object.
   */
  async #complete(key: string, uploadId: string, etags: readonly string[]): Promise<void> {
    const parts = etags.map(
      (etag, at) => `<Part><PartNumber>${at + 1}</PartNumber><ETag>${escaped(etag)}</ETag></Part>`,
    );
    await this.#callUnlessGone({
      method: "POST",
      key,
      query: { uploadId },
      headers: { "content-type": "application/xml" },
      body: Buffer.from(`<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`),
      root: "CompleteMultipartUploadResult",
    });
  }

  async #callUnlessGone(request: S3Request): Promise<void> {
    try {
      await this.#client.call(request);
    } catch (error) {
      if (!(error instanceof S3Error && /^NoSuch(Key|Upload)$/.test(error.s3Code))) throw error;
    }
  }

  /** Yields a listing page by page. `after` returns the parameters that continue after a page. */
  async *#pages(
    kind: Query,
    root: string,
    after: (page: string) => Query,
    first: Query = {},
  ): AsyncGenerator<string> {
    let from = first;
    for (let page = 0; page < pagesMax; page++) {
      const query = { ...kind, ...from };
      const { xml } = await this.#client.call({ method: "GET", key: "", query, root });
      yield xml;
      if (textOf(xml, "IsTruncated") !== "true") return;
      const next = after(xml);
      const isEmpty = Object.values(next).every((value) => value === "");
      if (isEmpty || JSON.stringify(next) === JSON.stringify(from)) break;
      from = next;
    }
    throw new EngineError(
      "INVALID_RESPONSE",
      `the listing of ${this.describe("")} repeats a page or has more than ${pagesMax} pages`,
    );
  }

  /** Returns `""` for a key outside the prefix. */
  #nameOf(element: string): string {
    const key = textOf(element, "Key");
    return key.startsWith(this.#prefix) ? key.slice(this.#prefix.length) : "";
  }
}

/** Returns the size of a part, counted from 0, of an object that has about `bytes` bytes. */
export function partBytesOf(bytes: number, part: number): number {
  const doublings = Math.max(0, Math.ceil((part + 1 - parts.equal) / parts.doubleEvery));
  const first = Math.max(parts.bytesMin, Math.ceil(bytes / parts.expected));
  return Math.min(first * 2 ** doublings, parts.bytesMax);
}

function objectsAfter(page: string): Query {
  const token = textOf(page, "NextContinuationToken");
  if (token !== "") return { "continuation-token": token };
  const key = textOf(elements(page, "Contents").at(-1) ?? "", "Key");
  // Only version 2 of the listing has `KeyCount`, and it may refuse the `marker` of version 1.
  if (textOf(page, "KeyCount") !== "") return { "start-after": key };
  return { "start-after": key, marker: textOf(page, "NextMarker") || key };
}

function uploadsAfter(page: string): Query {
  const key = textOf(page, "NextKeyMarker");
  if (key !== "") {
    return { "key-marker": key, "upload-id-marker": textOf(page, "NextUploadIdMarker") };
  }
  const last = elements(page, "Upload").at(-1) ?? "";
  return { "key-marker": textOf(last, "Key"), "upload-id-marker": textOf(last, "UploadId") };
}

function abortOf(key: string, uploadId: string): S3Request {
  return { method: "DELETE", key, query: { uploadId } };
}

const hashSliceBytes = 256 * 1024;

/** S3 checks both digests. Buckets with Object Lock require the MD5, which FIPS mode lacks. */
async function digestsOf(body: Uint8Array): Promise<Record<string, string>> {
  // Web Crypto hashes in the thread pool, but has no MD5.
  const [sha256, md5] = await Promise.all([
    webcrypto.subtle.digest("SHA-256", body as Uint8Array<ArrayBuffer>),
    getFips() ? undefined : md5Of(body),
  ]);
  const digests = { ...binary, "X-Amz-Content-Sha256": Buffer.from(sha256).toString("hex") };
  return md5 === undefined ? digests : { ...digests, "content-md5": md5 };
}

async function md5Of(body: Uint8Array): Promise<string> {
  const md5 = createHash("md5");
  for (let at = 0; at < body.length; at += hashSliceBytes) {
    md5.update(body.subarray(at, at + hashSliceBytes));
    // A whole part would block the event loop for ten milliseconds.
    await new Promise<void>((resolve) => realTime.setImmediate(resolve));
  }
  return md5.digest("base64");
}
