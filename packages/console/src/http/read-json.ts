import type { IncomingMessage } from "node:http";
import { JsonScanner, LimitError } from "@d-engine/codec";
import { HttpRefusal } from "./refusal.js";

/** A value of this size, in base64, and what is said of it. */
const bodyBytesMax = 512 * 1024;

/** Bodies are flat objects with a few fields. */
const valuesMax = 64;

/** The fields of a body, which is an object. */
export type Fields = Readonly<Record<string, unknown>>;

/** Reads the body of a call, as far as it may go. */
export async function readJson(request: IncomingMessage): Promise<Fields> {
  const body = await readBody(request);
  checkCounts(body);
  let value: unknown;
  try {
    value = JSON.parse(body.toString("utf8"));
  } catch {
    // Nothing of the body goes into the message: it may hold a password.
    throw new HttpRefusal(400, "the body of the call is not JSON");
  }
  if (typeof value === "object" && value !== null && !Array.isArray(value)) return value as Fields;
  throw new HttpRefusal(400, "the body of the call is not a JSON object");
}

function checkCounts(body: Buffer): void {
  const tooMany = (max: number, what: string): HttpRefusal =>
    new HttpRefusal(400, `the body of the call has more than ${max} ${what}`);
  try {
    if (new JsonScanner(body).skipValue(valuesMax) > valuesMax)
      throw tooMany(valuesMax, "JSON values");
  } catch (error) {
    throw error instanceof LimitError ? tooMany(error.max, error.what) : error;
  }
}

async function readBody(request: IncomingMessage): Promise<Buffer> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  try {
    // Whoever sends too much is told so, and would not be if the stream were destroyed.
    for await (const piece of request.iterator({ destroyOnReturn: false })) {
      bytes += piece.length;
      if (bytes > bodyBytesMax) break;
      pieces.push(piece);
    }
  } catch {
    throw new HttpRefusal(400, "the call ended before its body was there");
  }
  if (bytes <= bodyBytesMax) return Buffer.concat(pieces);
  throw new HttpRefusal(413, `a call can have at most ${bodyBytesMax} bytes`);
}
