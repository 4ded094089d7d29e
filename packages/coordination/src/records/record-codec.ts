import { toText } from "@d-engine/client/internal";
import { EngineError } from "@d-engine/core";
import { describeIssues, type StandardSchema, type Validation } from "./standard-schema.js";

/** Converts the records under a prefix to and from JSON, and validates them both ways. */
export class RecordCodec<Output> {
  readonly #prefix: string;
  readonly #schema: StandardSchema<unknown, Output> | undefined;

  constructor(prefix: string, schema: StandardSchema<unknown, Output> | undefined) {
    this.#prefix = prefix;
    this.#schema = schema;
  }

  /** @throws EngineError `INVALID_REQUEST` if the stored value is not JSON or fails the schema */
  decode(key: string, bytes: Uint8Array): Output | Promise<Output> {
    const what = `the stored record ${JSON.stringify(this.#prefix + key)}`;
    let value: unknown;
    try {
      value = JSON.parse(toText(bytes, "it"));
    } catch (cause) {
      throw invalid(`${what} is not JSON`, cause);
    }
    return this.#validate(value, `${what} does not fit the schema`, (output) => output);
  }

  /**
   * Calls `use` with the JSON and with the value that readers will get, which is the one validated.
   * It is called synchronously unless the schema is asynchronous.
   *
   * @throws EngineError `INVALID_REQUEST` if JSON cannot hold the value or it fails the schema
   */
  encode<T>(key: string, value: unknown, use: (json: string, output: Output) => T): T | Promise<T> {
    const what = `the value for ${JSON.stringify(this.#prefix + key)}`;
    let json: string;
    try {
      if (value === undefined) throw new TypeError("it is undefined; delete the key instead");
      json = JSON.stringify(value, refuseLossy);
    } catch (cause) {
      throw invalid(`${what} cannot be stored as JSON`, cause);
    }
    return this.#validate(JSON.parse(json), `${what} does not fit the schema`, (output) =>
      use(json, output),
    );
  }

  #validate<T>(value: unknown, what: string, use: (output: Output) => T): T | Promise<T> {
    if (this.#schema === undefined) return use(value as Output);
    const finish = (result: Validation<Output>): T => {
      if (result.issues === undefined) return use(result.value);
      const message = `${what}: ${describeIssues(result.issues)}`;
      throw new EngineError("INVALID_REQUEST", message, { cause: result.issues });
    };
    const result = this.#schema["~standard"].validate(value);
    return "then" in result ? result.then(finish) : finish(result);
  }
}

/** Rejects the values that `JSON.stringify` would silently turn into something else. */
function refuseLossy(name: string, value: unknown): unknown {
  const kind = lossyKindOf(value);
  if (kind === undefined) return value;
  throw new TypeError(`${name === "" ? "it" : JSON.stringify(name)} is ${kind}`);
}

function lossyKindOf(value: unknown): string | undefined {
  if (typeof value === "number") return Number.isFinite(value) ? undefined : String(value);
  if (["function", "symbol", "bigint"].includes(typeof value)) return `a ${typeof value}`;
  if (typeof value !== "object" || value === null) return undefined;
  const tag = Object.prototype.toString.call(value).slice("[object ".length, -1);
  const isLossy =
    ArrayBuffer.isView(value) || ["Map", "Set", "Promise", "RegExp", "ArrayBuffer"].includes(tag);
  return isLossy ? `of type ${tag}` : undefined;
}

function invalid(what: string, cause: unknown): EngineError {
  const why = cause instanceof Error ? cause.message : String(cause);
  return new EngineError("INVALID_REQUEST", `${what}: ${why}`, { cause });
}
