import { checkOf, isText } from "../client/api/arguments/checks.ts";
import { isPromised } from "./promised/start-gate.ts";
import { isStandardSchema } from "./validate/standard-schema.ts";

const aClient = "a client from engine.client() or connect()";

/** Validates the `client` argument of a coordination recipe, which may be a promise. */
export const isClient = checkOf(aClient, (value) => {
  return typeof value === "object" && value !== null && ("txn" in value || isPromised(value));
});

export const isCodec = checkOf("a codec with encode and decode", (value) => {
  return typeof value === "object" && value !== null && "encode" in value && "decode" in value;
});

/** Validates the options `schema` and `check`. See `Validator`. */
export const isCheck = checkOf("a Standard Schema, a function or an object with parse", (value) => {
  const hasParse = typeof Object(value).parse === "function";
  return typeof value === "function" || hasParse || isStandardSchema(value);
});

/** Validators for `client` and `name`, the first two arguments of most coordination recipes. */
export const recipeChecks = { client: isClient, name: isText } as const;

/** Like `recipeChecks`, for a public constructor. Only its factory function takes a promise. */
export const constructorChecks = {
  client: checkOf(
    aClient,
    (value) => typeof value === "object" && value !== null && "txn" in value,
  ),
  name: isText,
} as const;
