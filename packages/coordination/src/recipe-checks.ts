import { checkOf, isText } from "@d-engine/client/internal";
import { isStandardSchema } from "./validate/standard-schema.js";

/** Validates the `client` argument of a coordination recipe. */
export const isClient = checkOf("a client from engine.client() or connect()", (value) => {
  return typeof value === "object" && value !== null && "txn" in value;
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
