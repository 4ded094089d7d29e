/**
 * A partially decoded message. Protobuf merges repeated occurrences of a nested message, so a
 * decoder fills in a mutable object of the final shape and returns it once all input is read.
 */
export type Draft<T> = { -readonly [Field in keyof T]: T[Field] };

/** The default value of an omitted bytes field. */
export const noBytes: Uint8Array = new Uint8Array(0);
