import { checkOf, isText } from "@d-engine/client/internal";

/** Validates the `client` argument of a coordination recipe. */
export const isClient = checkOf("a client from engine.client() or connect()", (value) => {
  return typeof value === "object" && value !== null && "txn" in value;
});

export const isCodec = checkOf("a codec with encode and decode", (value) => {
  return typeof value === "object" && value !== null && "encode" in value && "decode" in value;
});

/** A function, or a schema with `parse`. */
export const isCheck = checkOf("a function, or a schema with parse", (value) => {
  return typeof value === "function" || (typeof value === "object" && value !== null);
});

/** Validators for `client` and `name`, the first two arguments of most coordination recipes. */
export const recipeChecks = { client: isClient, name: isText } as const;
