import type { KeySpan } from "../../wire/codec/kv-command.ts";
import type { WatchEvent } from "../api/watch-types.ts";

/** A client message on a watch stream. @internal */
export type WatchInput =
  | ({
      readonly kind: "create";
      readonly id: number;
      /** The first revision to report, or 0 to start now. */
      readonly startRevision: number;
      /** Set if the watch is resuming from an earlier stream. */
      readonly resumed?: true;
      readonly previous: boolean;
      readonly noPut: boolean;
      readonly noDelete: boolean;
    } & KeySpan)
  | { readonly kind: "cancel"; readonly id: number }
  | { readonly kind: "progress"; readonly id: number };

/** Converts the `only` option to the wire's exclusion filters. @internal */
export function leftOut(only: WatchEvent["kind"] | undefined): {
  readonly noPut: boolean;
  readonly noDelete: boolean;
} {
  return { noPut: only === "delete", noDelete: only === "put" };
}

/** A server message on a watch stream. The receiver owns the bytes. @internal */
export type WatchOutput = { readonly id: number } & (
  | { readonly kind: "created"; readonly revision: number }
  | {
      readonly kind: "events";
      readonly events: readonly WatchEvent[];
      readonly revision: number;
      /** The size of the message, or this watch's share of it. */
      readonly bytes: number;
    }
  | { readonly kind: "progress"; readonly revision: number }
  | {
      readonly kind: "canceled";
      /** An error number (see `sessionNumberOf`), or 0 if the client canceled the watch. */
      readonly code: number;
      readonly message: string;
      /** For `COMPACTED`, the oldest revision still available. */
      readonly oldestRevision?: number;
    }
);
