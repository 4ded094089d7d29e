import type { LoginAnswer, SessionAnswer } from "../api-types.ts";
import type { Fields } from "../http/read-json.ts";
import type { CallContext } from "./call.ts";
import { textOf } from "./fields.ts";

/** Returns the console level and the signed-in user. */
export async function readSession(_: Fields, context: CallContext): Promise<SessionAnswer> {
  return context.session();
}

export async function openSession(fields: Fields, context: CallContext): Promise<LoginAnswer> {
  const given = { user: textOf(fields, "user"), password: textOf(fields, "password") };
  return { token: await context.logIn(given) };
}
