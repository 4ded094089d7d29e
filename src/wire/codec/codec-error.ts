/**
 * Thrown for malformed bytes or a value that cannot be encoded. The failed call had no effect.
 * Callers map it to `INVALID_REQUEST` for client input, drop and count the message for peer input,
 * and report `DATA_CORRUPTION` for data from the local disk.
 */
export class CodecError extends Error {
  override readonly name = "CodecError";
  /** `Message.field` as named in the proto files, or just the message name. */
  readonly field: string;
  /** The input offset at which decoding stopped; `undefined` when encoding. */
  readonly offset: number | undefined;

  constructor(field: string, reason: string, offset?: number) {
    super(offset === undefined ? `${field}: ${reason}` : `${field} at byte ${offset}: ${reason}`);
    this.field = field;
    this.offset = offset;
  }
}

/**
 * Thrown for a membership change that this version cannot fully decode. A majority on a newer
 * version agreed on the change, so the node must stop: skipping it would leave the node with a
 * different voter set than its peers. This is deliberately not a `CodecError`, so code that drops
 * malformed messages cannot swallow it.
 */
export class UnknownChangeError extends Error {
  override readonly name = "UnknownChangeError";
  /** The name of the message that contains the unknown field. */
  readonly field: string;
  readonly fieldNumber: number;

  constructor(field: string, fieldNumber: number) {
    super(
      `${field} has unknown field ${fieldNumber}: the cluster agreed on a membership change ` +
        "that this version cannot read; upgrade this node",
    );
    this.field = field;
    this.fieldNumber = fieldNumber;
  }
}
