import type { ConfigOrigin } from "./config-error.ts";
import type { KeyMeaning } from "./find-key.ts";

/** One raw value from a configuration source. */
export interface Given {
  /** The setting's name as written in the source. */
  readonly key: string;
  /** The dotted path, used to suggest a correction for an unknown key. */
  readonly path: string;
  readonly raw: unknown;
  /** Whether the source can express only strings. */
  readonly text: boolean;
  readonly origin: ConfigOrigin;
  /** A human-readable description of where the value was set. */
  readonly source: string;
  readonly meaning: KeyMeaning;
}
