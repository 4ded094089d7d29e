import type { LoginAnswer, SessionAnswer } from "../api-types.js";
import type { Fields } from "../http/read-json.js";
import type { CallContext } from "./call.js";
import { textOf } from "./fields.js";

/** Returns the console level and the signed-in user. */
export async function readSession(_: Fields, context: CallContext): Promise<SessionAnswer> {
  return context.session();
}

export async function openSession(fields: Fields, context: CallContext): Promise<LoginAnswer> {
  const given = { user: textOf(fields, "user"), password: textOf(fields, "password") };
  return { token: await context.logIn(given) };
}
