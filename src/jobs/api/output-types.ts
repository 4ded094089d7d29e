import type { FollowOptions } from "./job-types.ts";

/** Options for `output`. */
export interface OutputOptions extends FollowOptions {
  /**
   * The `cursor` of the last event that the reader has got.
   * @defaultValue the output is read from its start
   */
  readonly after?: string | undefined;
  /**
   * Waits for more output until the job has finished. If false, yields only what is stored.
   * @defaultValue true
   */
  readonly follow?: boolean;
}

/** An entry in the output of a job. */
export type OutputEvent<Value = unknown> = {
  /** The position of the event. Cursors are safe in URLs, and a later one is greater as a string. */
  readonly cursor: string;
  /** The step that the event belongs to. Unset for code outside of steps. */
  readonly step?: string;
  /** In milliseconds since the epoch, by the worker's clock. */
  readonly at: number;
} & (
  | { readonly kind: "value"; readonly value: Value }
  /** The code has started over. Earlier values with the same `step` and `cursor >= from` are outdated. */
  | { readonly kind: "restart"; readonly from: string }
  /** Values are missing here, because the output has reached its limit, or they could not be stored. */
  | { readonly kind: "dropped"; readonly reason: "limit" | "refused" }
);
