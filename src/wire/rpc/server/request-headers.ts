import { HeaderList } from "../http2/header-list.ts";
import type { HeaderField } from "../http2/static-table.ts";

/** The headers that opened a stream. */
export class RequestHeaders extends HeaderList {
  readonly method: string = "";
  readonly path: string = "";
  readonly authority: string = "";
  readonly contentType: string = "";
  /** The value of `content-length`, or -1 if it is absent. */
  readonly contentLength: number = -1;
  readonly isGrpc: boolean;
  /** Whether the request is malformed according to RFC 9113, sections 8.2 and 8.3. */
  readonly isMalformed: boolean;

  constructor(fields: readonly HeaderField[], isTooLarge: boolean) {
    super(fields, isTooLarge);
    let isMalformed = false;
    let seen = 0;
    for (const field of fields) {
      const { name, value } = field;
      const pseudo = name.charCodeAt(0) === colon ? (pseudoBits.get(name) ?? regularBit) : 0;
      // A pseudo-header must be known, appear once, and precede all other fields.
      if (pseudo !== 0 && (pseudo === regularBit || (seen & (pseudo | regularBit)) !== 0)) {
        isMalformed = true;
      }
      seen |= pseudo || regularBit;
      if (field.isMalformed === true || connectionHeaders.has(name)) isMalformed = true;
      else if (name === ":method") this.method = value;
      else if (name === ":path") this.path = value;
      else if (name === ":authority" || name === "host") this.authority ||= value;
      else if (name === "content-type") this.contentType ||= value;
      else if (name === "te") isMalformed ||= value.toLowerCase() !== "trailers";
      else if (name === "content-length") {
        const isRepeated = this.contentLength >= 0 && this.contentLength !== Number(value);
        isMalformed ||= isRepeated || !/^\d{1,15}$/.test(value);
        this.contentLength = Number(value);
      }
    }
    const hasTarget = this.method === "CONNECT" || (this.path !== "" && (seen & schemeBit) !== 0);
    // Fields beyond the size limit were dropped, so a missing field is not an error then.
    this.isMalformed = isMalformed || (!isTooLarge && (this.method === "" || !hasTarget));
    this.isGrpc = this.method === "POST" && isGrpcType(this.contentType);
  }
}

const colon = 0x3a;
const regularBit = 1;
const schemeBit = 2;
const pseudoBits: ReadonlyMap<string, number> = new Map([
  [":scheme", schemeBit],
  [":method", 4],
  [":path", 8],
  [":authority", 16],
]);
/** Connection-specific headers, which HTTP/2 forbids. */
const connectionHeaders: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "transfer-encoding",
  "upgrade",
]);

/** Excludes gRPC-Web, whose clients cannot read trailers and would see only the status 200. */
function isGrpcType(contentType: string): boolean {
  return contentType === "application/grpc" || /^application\/grpc[+;]/.test(contentType);
}
