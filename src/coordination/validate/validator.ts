import { EngineError } from "../../base/errors.ts";
import { type Check, checked, type Parser } from "../map/codec.ts";
import {
  describeIssues,
  isStandardSchema,
  type StandardSchema,
  type Validation,
} from "./standard-schema.ts";

/**
 * Validates values, and gives them their type. The options `schema` and `check` both accept it:
 *
 * - a Standard Schema, as made by zod, valibot or ArkType;
 * - a function that returns the valid value, or throws;
 * - an object whose `parse` method does the same.
 *
 * Only `records` supports asynchronous validation. Passing both options throws `INVALID_REQUEST`.
 *
 * @example
 * map(client, "limits/", { schema: z.number() });
 * records(client, "names/", { check: (value) => String(value) });
 */
export type Validator<Output, Input = unknown> =
  | StandardSchema<Input, Output>
  | Parser<Output>
  // The intersection lowers the priority of this inference. An ArkType schema is also a function,
  // whose errors would otherwise become part of `Output`.
  | ((value: unknown) => Output & NoInfer<Output>);

interface ValidatorOptions<T> {
  readonly schema?: Validator<T> | undefined;
  readonly check?: Validator<T> | undefined;
}

type Given<T> = ValidatorOptions<T> | null | undefined;

/**
 * Returns `schema` or `check`, whichever is given, as a synchronous check for `checked`.
 *
 * @throws EngineError `INVALID_REQUEST` if both are given
 */
export function checkIn<T>(call: string, options: Given<T>): Check<T> | undefined {
  const validator = validatorIn(call, options);
  // Prefer `parse`, so that callers get the library's own error. Never call a schema that is also
  // a function: those of ArkType return their errors.
  if (!isStandardSchema(validator) || (typeof validator === "object" && "parse" in validator)) {
    return validator as Check<T> | undefined;
  }
  return (value) => {
    const result = validator["~standard"].validate(value);
    if ("then" in result) {
      result.then(undefined, () => undefined);
      const message = `${call}: the schema is asynchronous, which only records supports`;
      throw new EngineError("INVALID_REQUEST", message);
    }
    if (result.issues === undefined) return result.value as T;
    const { issues } = result;
    throw new EngineError("INVALID_REQUEST", describeIssues(issues), { cause: issues });
  };
}

/**
 * Like `checkIn`, but returns a Standard Schema, which may be asynchronous. An error that a check
 * throws becomes its only issue.
 */
export function schemaIn<T>(
  call: string,
  options: Given<T | Promise<T>>,
): StandardSchema<unknown, T> | undefined {
  const validator = validatorIn(call, options);
  if (validator === undefined || isStandardSchema(validator)) {
    return validator as StandardSchema<unknown, T> | undefined;
  }
  const refuse = (cause: unknown): Validation<T> => {
    const issue = { message: cause instanceof Error ? cause.message : String(cause), cause };
    return { issues: [issue] };
  };
  const validate = (given: unknown): Validation<T> | Promise<Validation<T>> => {
    try {
      const value = checked(validator as Check<T>, given);
      if (typeof Object(value).then !== "function") return { value };
      return Promise.resolve(value).then((awaited) => ({ value: awaited }), refuse);
    } catch (error) {
      return refuse(error);
    }
  };
  return { "~standard": { version: 1, validate } };
}

function validatorIn<T>(call: string, options: Given<T>): Validator<T> | undefined {
  const [schema, check] = [options?.schema ?? undefined, options?.check ?? undefined];
  if (schema === undefined || check === undefined) return schema ?? check;
  const message = `${call}: schema and check are two names for one option; pass only one of them`;
  throw new EngineError("INVALID_REQUEST", message);
}
