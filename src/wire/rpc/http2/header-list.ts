import type { ReceivedHeaders } from "../call-types.ts";
import type { HeaderField } from "./static-table.ts";

const none: readonly never[] = [];

/**
 * Received headers or trailers. Immutable, because calls with identical headers share an instance.
 * @internal
 */
export class HeaderList implements ReceivedHeaders {
  /** Whether the list exceeded our size limit, in which case some fields are missing. */
  readonly isTooLarge: boolean;
  /** The size of the fields as HTTP/2 counts it (RFC 9113, section 6.5.2). */
  readonly bytes: number = 0;
  readonly #fields: readonly HeaderField[];

  constructor(fields: readonly HeaderField[], isTooLarge: boolean) {
    this.#fields = fields;
    this.isTooLarge = isTooLarge;
    for (const { name, value } of fields) this.bytes += name.length + value.length + 32;
  }

  get areValidTrailers(): boolean {
    return this.#fields.every(({ name, isMalformed }) => !isMalformed && !name.startsWith(":"));
  }

  /** Returns the first value for `name`, or an empty string. */
  first(name: string): string {
    for (const field of this.#fields) if (field.name === name) return field.value;
    return "";
  }

  /** Returns all values for `name`. Values of `-bin` headers are decoded to bytes. */
  get(name: string): readonly (string | Uint8Array)[] {
    let values: (string | Uint8Array)[] | undefined;
    for (const field of this.#fields) {
      if (field.name !== name) continue;
      values ??= [];
      if (name.endsWith("-bin"))
        values.push(...field.value.split(",").map((one) => Buffer.from(one, "base64")));
      else values.push(field.value);
    }
    return values ?? none;
  }
}
