import type { ReceivedHeaders } from "../call-types.js";
import type { HeaderField } from "./static-table.js";

const none: readonly never[] = [];

/**
 * The headers or trailers of a call, as they arrived. Immutable, as calls with the same ones share a list.
 * @internal
 */
export class HeaderList implements ReceivedHeaders {
  /** Whether there were more than this end takes; the fields are then incomplete. */
  readonly isTooLarge: boolean;
  readonly #fields: readonly HeaderField[];

  constructor(fields: readonly HeaderField[], isTooLarge: boolean) {
    this.#fields = fields;
    this.isTooLarge = isTooLarge;
  }

  get areValidTrailers(): boolean {
    return this.#fields.every(({ name, isMalformed }) => !isMalformed && !name.startsWith(":"));
  }

  /** The first value of that name; empty if there is none. */
  first(name: string): string {
    for (const field of this.#fields) if (field.name === name) return field.value;
    return "";
  }

  /** Names that end in `-bin` have bytes. */
  get(name: string): readonly (string | Uint8Array)[] {
    let values: (string | Uint8Array)[] | undefined;
    for (const field of this.#fields) {
      if (field.name !== name) continue;
      values ??= [];
      if (name.endsWith("-bin")) values.push(...field.value.split(",").map(bytesOf));
      else values.push(field.value);
    }
    return values ?? none;
  }
}

function bytesOf(base64: string): Uint8Array {
  return Buffer.from(base64, "base64");
}
