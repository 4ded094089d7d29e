import { createHash, getFips } from "node:crypto";
import { EngineError, realTime } from "@d-engine/core";
import { BACKUP_NAME_START } from "../backup-name.js";
import type { BackupTarget, TargetEntry } from "../backup-target.js";
import { inBlocks } from "../in-blocks.js";
import type { S3Client, S3Request } from "./s3-client.js";
import { S3Error } from "./s3-error.js";
import { elements, escaped, textOf } from "./xml.js";

/** S3 takes up to 10,000 parts of at least 5 MiB. The margin covers the overhead of encryption. */
const [partBytesMin, partsMax] = [5 * 1024 * 1024, 9_900];
const pagesMax = 1_000;
const binary = { "content-type": "application/octet-stream" };

/** Keeps backups as objects under a prefix. An upload holds one part in memory. */
export class S3Target implements BackupTarget {
  readonly #client: S3Client;
  readonly #prefix: string;

  constructor(client: S3Client, prefix: string) {
    this.#client = client;
    this.#prefix = prefix;
  }

  describe(name: string): string {
    return this.#client.describe(this.#prefix + name);
  }

  async list(): Promise<TargetEntry[]> {
    const entries: TargetEntry[] = [];
    const query = { "list-type": "2", prefix: this.#prefix + BACKUP_NAME_START };
    const markers = { "continuation-token": "NextContinuationToken" };
    for await (const page of this.#pages(query, "ListBucketResult", markers)) {
      for (const object of elements(page, "Contents")) {
        entries.push({ name: this.#nameOf(object), bytes: Number(textOf(object, "Size")) });
      }
    }
    return entries;
  }

  async write(name: string, pieces: AsyncIterable<Uint8Array>, bytes: number): Promise<void> {
    const key = this.#prefix + name;
    const partBytes = Math.max(partBytesMin, Math.ceil(bytes / partsMax));
    const etags: string[] = [];
    let uploadId: string | undefined;
    try {
      for await (const { block, isLast } of inBlocks(pieces, partBytes)) {
        const put = { method: "PUT", key, body: block, headers: await digestsOf(block) } as const;
        if (isLast && uploadId === undefined) return void (await this.#client.call(put));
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
    const markers = { "key-marker": "NextKeyMarker", "upload-id-marker": "NextUploadIdMarker" };
    const aborts: S3Request[] = [];
    // Without a prefix, because MinIO would take it for a whole key.
    for await (const page of this.#pages({ uploads: "" }, "ListMultipartUploadsResult", markers)) {
      for (const upload of elements(page, "Upload")) {
        const name = this.#nameOf(upload);
        if (isOurs(name)) aborts.push(abortOf(this.#prefix + name, textOf(upload, "UploadId")));
      }
    }
    for (const abort of aborts) await this.#callUnlessGone(abort);
  }

  async #begin(key: string): Promise<string> {
    const root = "InitiateMultipartUploadResult";
    const request = { method: "POST", key, query: { uploads: "" }, headers: binary, root } as const;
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

  /** Yields a listing page by page. `markers` maps query parameters to the elements that set them. */
  async *#pages(
    kind: Readonly<Record<string, string>>,
    root: string,
    markers: Readonly<Record<string, string>>,
  ): AsyncGenerator<string> {
    let from: Record<string, string> = {};
    for (let page = 0; page < pagesMax; page++) {
      const query = { ...kind, ...from };
      const { xml } = await this.#client.call({ method: "GET", key: "", query, root });
      yield xml;
      if (textOf(xml, "IsTruncated") !== "true") return;
      const next = Object.entries(markers).map(([name, element]) => [name, textOf(xml, element)]);
      if (next.every(([name, value]) => value === (from[name!] ?? ""))) break;
      from = Object.fromEntries(next);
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

function abortOf(key: string, uploadId: string): S3Request {
  return { method: "DELETE", key, query: { uploadId } };
}

const hashSliceBytes = 256 * 1024;

/** S3 checks both digests. Buckets with Object Lock require the MD5, which FIPS mode lacks. */
async function digestsOf(body: Uint8Array): Promise<Record<string, string>> {
  const [sha256, md5] = [createHash("sha256"), getFips() ? undefined : createHash("md5")];
  for (let at = 0; at < body.length; at += hashSliceBytes) {
    const slice = body.subarray(at, at + hashSliceBytes);
    sha256.update(slice);
    md5?.update(slice);
    // A whole part would block the event loop for tens of milliseconds.
    await new Promise<void>((resolve) => realTime.setImmediate(resolve));
  }
  const digests = { ...binary, "X-Amz-Content-Sha256": sha256.digest("hex") };
  return md5 === undefined ? digests : { ...digests, "content-md5": md5.digest("base64") };
}
