import { JsonScanner } from "../../wire/codec/json-scanner.ts";
import { LimitError } from "../../wire/codec/request-limits.ts";
import { HttpRefusal } from "./refusal.ts";

/** Maximum request body size, including the base64 value and the other fields. */
const bodyBytesMax = 512 * 1024;

/** Bodies are flat objects with a few fields. */
const valuesMax = 64;

/** The fields of a JSON request body. */
export type Fields = Readonly<Record<string, unknown>>;

type Pieces = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** Reads and parses a request body, enforcing the size limits. */
export async function readJson(body: Pieces): Promise<Fields> {
  return fieldsOf(await readBody(body));
}

/** Applies the same limits to a body that the application has read, and perhaps parsed. */
export function parsedJson(body: unknown): Fields {
  if (body === undefined) {
    throw new HttpRefusal(
      500,
      "the application has read the request body, but not set request.body",
    );
  }
  const isRaw = typeof body === "string" || body instanceof Uint8Array;
  const bytes = Buffer.from(isRaw ? body : JSON.stringify(body));
  if (bytes.length > bodyBytesMax) throw tooLarge();
  return fieldsOf(bytes);
}

function fieldsOf(body: Buffer): Fields {
  checkCounts(body);
  let value: unknown;
  try {
    value = JSON.parse(body.toString("utf8"));
  } catch {
    // Do not quote the body in the message: it may contain a password.
    throw new HttpRefusal(400, "the request body is not JSON");
  }
  if (typeof value === "object" && value !== null && !Array.isArray(value)) return value as Fields;
  throw new HttpRefusal(400, "the request body is not a JSON object");
}

function checkCounts(body: Buffer): void {
  const tooMany = (max: number, what: string): HttpRefusal =>
    new HttpRefusal(400, `the request body has more than ${max} ${what}`);
  try {
    if (new JsonScanner(body).skipValue(valuesMax) > valuesMax)
      throw tooMany(valuesMax, "JSON values");
  } catch (error) {
    throw error instanceof LimitError ? tooMany(error.max, error.what) : error;
  }
}

async function readBody(body: Pieces): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  try {
    for await (const piece of body) {
      bytes += piece.length;
      if (bytes > bodyBytesMax) break;
      pieces.push(piece);
    }
  } catch {
    throw new HttpRefusal(400, "the request ended before its body was complete");
  }
  if (bytes <= bodyBytesMax) return Buffer.concat(pieces);
  throw tooLarge();
}

function tooLarge(): HttpRefusal {
  return new HttpRefusal(413, `the request body can have at most ${bodyBytesMax} bytes`);
}
