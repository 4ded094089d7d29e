import { isDeepStrictEqual } from "node:util";
import { EngineError } from "../../base/errors.ts";
import { toText } from "../../client/api/to-bytes.ts";
import { refuseLossy } from "../internal/refuse-lossy.ts";
import {
  describeIssues,
  type StandardSchema,
  type Validation,
} from "../validate/standard-schema.ts";
import type { Restore, UnseenFields } from "./unseen-fields.ts";

/** Converts the records under a prefix to and from JSON, and validates them both ways. */
export class RecordCodec<Output> {
  readonly #prefix: string;
  readonly #schema: StandardSchema<unknown, Output> | undefined;

  constructor(prefix: string, schema: StandardSchema<unknown, Output> | undefined) {
    this.#prefix = prefix;
    this.#schema = schema;
  }

  /**
   * Notes the fields that the schema strips in `unseen`.
   *
   * @throws EngineError `INVALID_REQUEST` if the stored value is not JSON or fails the schema
   */
  decode(key: string, bytes: Uint8Array, unseen?: UnseenFields): Output | Promise<Output> {
    const what = `the stored record ${JSON.stringify(this.#prefix + key)}`;
    let value: unknown;
    try {
      value = JSON.parse(toText(bytes, "it"));
    } catch (cause) {
      throw invalid(`${what} is not JSON`, cause);
    }
    return this.#validate(value, `${what} does not fit the schema`, (output) => {
      // Parse again, because a check may have changed its argument.
      if (this.#schema !== undefined) unseen?.note(key, JSON.parse(toText(bytes, "it")), output);
      return output;
    });
  }

  /** @throws EngineError `INVALID_REQUEST` if JSON cannot hold the value */
  toJson(key: string, value: unknown): string {
    try {
      if (value === undefined) throw new TypeError("it is undefined; delete the key instead");
      return JSON.stringify(value, refuseLossy);
    } catch (cause) {
      throw invalid(`${this.#valueFor(key)} cannot be stored as JSON`, cause);
    }
  }

  /**
   * Validates `json` as a reader will, and calls `use` with the JSON to store and the value that
   * readers will get. It is called synchronously unless the schema is asynchronous. `restore`
   * adds the fields that the schema stripped when the record was read.
   *
   * @throws EngineError `INVALID_REQUEST` if the value fails the schema
   */
  encode<T>(
    key: string,
    json: string,
    use: (json: string, output: Output) => T,
    restore?: Restore,
  ): T | Promise<T> {
    const what = `${this.#valueFor(key)} does not fit the schema`;
    return this.#validate(JSON.parse(json), what, (output) => {
      const whole = andThen(this.#storedForm(json, output), (stored) =>
        restore === undefined ? stored : this.#restored(stored, output, restore),
      );
      return andThen(whole, (stored) => use(stored, output));
    }) as T | Promise<T>;
  }

  /**
   * Restores the fields that make no difference to the schema. It knows the others, although its
   * output lacks them (it may rename them), so the program has left them out on purpose.
   */
  #restored(json: string, output: Output, restore: Restore): string | Promise<string> {
    const paths = new Set<string>();
    const whole = restore(json, (path) => paths.add(path).has(path));
    if (paths.size === 0) return json;
    return andThen(this.#readsAlike(whole, json, output), (isAlike) => {
      if (isAlike) return whole;
      let best: string | Promise<string> = json;
      for (const path of paths) {
        best = andThen(best, (before: string) => {
          const more = restore(before, (other) => other === path);
          return andThen(this.#readsAlike(more, json, output), (fits) => (fits ? more : before));
        });
      }
      return best;
    });
  }

  /** Whether `more` is valid, and gives the same `output` as `json`. */
  #readsAlike(more: string, json: string, output: Output): boolean | Promise<boolean> {
    const read = (text: string): Validation<Output> | Promise<Validation<Output>> =>
      this.#schema?.["~standard"].validate(JSON.parse(text)) ?? { value: JSON.parse(text) };
    const isOutput = (result: Validation<Output>) =>
      result.issues === undefined && isDeepStrictEqual(result.value, output);
    return andThen(read(more), (result) => {
      if (result.issues !== undefined || isOutput(result)) return result.issues === undefined;
      // A difference means nothing if the schema adds the time or a random value on each read.
      return andThen(read(json), (again) => !isOutput(again));
    });
  }

  /**
   * Prefers the schema's output, so that defaults are fixed and stripped fields are gone. That is
   * wrong if reading it would transform it again, or fail; the input is stored then.
   */
  #storedForm(json: string, output: Output): string | Promise<string> {
    const parsed = this.#schema && losslessJson(output);
    if (this.#schema === undefined || parsed === undefined || parsed === json) return json;
    return andThen(this.#schema["~standard"].validate(JSON.parse(parsed)), (again) => {
      return again.issues === undefined && isDeepStrictEqual(again.value, output) ? parsed : json;
    });
  }

  #valueFor(key: string): string {
    return `the value for ${JSON.stringify(this.#prefix + key)}`;
  }

  #validate<T>(value: unknown, what: string, use: (output: Output) => T): T | Promise<T> {
    if (this.#schema === undefined) return use(value as Output);
    const finish = (result: Validation<Output>): T => {
      if (result.issues === undefined) return use(result.value);
      const message = `${what}: ${describeIssues(result.issues)}`;
      throw new EngineError("INVALID_REQUEST", message, { cause: result.issues });
    };
    return andThen(this.#schema["~standard"].validate(value), finish);
  }
}

/** Calls `next` synchronously unless `value` is a promise. */
function andThen<Value, T>(
  value: Value | Promise<Value>,
  next: (value: Value) => T | Promise<T>,
): T | Promise<T> {
  return "then" in Object(value) ? (value as Promise<Value>).then(next) : next(value as Value);
}

function losslessJson(value: unknown): string | undefined {
  try {
    return JSON.stringify(value, refuseLossy);
  } catch (error) {
    if (error instanceof TypeError) return undefined;
    throw error;
  }
}

function invalid(what: string, cause: unknown): EngineError {
  const why = cause instanceof Error ? cause.message : String(cause);
  return new EngineError("INVALID_REQUEST", `${what}: ${why}`, { cause });
}
