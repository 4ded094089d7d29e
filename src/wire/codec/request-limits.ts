import { CodecError } from "./codec-error.ts";

/**
 * A field takes two bytes on the wire and up to a hundred times that once decoded, so the size of a
 * request does not bound its cost. Decoders of requests therefore count fields as they read. None of
 * this applies to the log or to snapshots, which must always decode.
 */

/** Maximum number of request fields outside lists, including unknown and duplicate fields. */
export const REQUEST_FIELDS_MAX = 1_024;

/** Extra fields allowed per list item. The largest item, an etcd range operation, has 15. */
export const ITEM_FIELDS_MAX = 20;

/** Thrown as soon as a decoder counts more items than a request may contain. */
export class LimitError extends CodecError {
  /** Plural noun used in the error message, such as "fields" or "operations". */
  readonly what: string;
  readonly max: number;

  constructor(field: string, what: string, max: number) {
    super(field, `more than ${max} ${what}`);
    this.what = what;
    this.max = max;
  }
}
