import type { KeySpan } from "@d-engine/codec";
import type { WatchEvent } from "../api/watch-types.js";

/**
 * What a client says in a stream of watches.
 * @internal
 */
export type WatchInput =
  | ({
      readonly kind: "create";
      readonly id: number;
      /** 0: from now on. */
      readonly startRevision: number;
      /** It goes on behind what a stream before has brought; left out: it begins. */
      readonly resumed?: true;
      readonly previous: boolean;
      readonly noPut: boolean;
      readonly noDelete: boolean;
    } & KeySpan)
  | { readonly kind: "cancel"; readonly id: number }
  | { readonly kind: "progress"; readonly id: number };

/**
 * The one kind of events that a caller wants, as nodes are told it: by what to leave out.
 * @internal
 */
export function leftOut(only: WatchEvent["kind"] | undefined): {
  readonly noPut: boolean;
  readonly noDelete: boolean;
} {
  return { noPut: only === "delete", noDelete: only === "put" };
}

/**
 * What a node says in a stream of watches; bytes belong to the reader.
 * @internal
 */
export type WatchOutput = { readonly id: number } & (
  | { readonly kind: "created"; readonly revision: number }
  | {
      readonly kind: "events";
      readonly events: readonly WatchEvent[];
      readonly revision: number;
      /** Of the message, or the part of it that is for this watch. */
      readonly bytes: number;
    }
  | { readonly kind: "progress"; readonly revision: number }
  | {
      readonly kind: "canceled";
      /** A number of sessions; 0: because the client wanted it. */
      readonly code: number;
      readonly message: string;
      /** Where the history does not reach back: what is left of it. */
      readonly oldestRevision?: number;
    }
);
