import type { ListName } from "./frozen-list.js";

/** One thing that worked with a release and was taken away knowingly. */
export interface Removal {
  readonly list: ListName;
  /** As the failing test tells it, up to the semicolon. */
  readonly loss: string;
  /** Why no other way was left, and what users do instead. The changelog tells it too. */
  readonly reason: string;
}

/**
 * What worked keeps working: an entry here is a broken promise, and needs a reason that its users
 * would accept. An entry stays as long as an earlier release is checked; one that silences nothing is an error.
 */
export const REMOVED_ON_PURPOSE: readonly Removal[] = [
  {
    list: "settings",
    loss: 'keysMax, default: was "8388608", is now "16000000"',
    reason:
      "nothing is refused that was taken: a store may hold twice as many keys, and what it takes in " +
      "memory has a limit of its own. Who relied on the refusal sets keys_max = 8388608",
  },
];
