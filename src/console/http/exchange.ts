import type { IncomingHttpHeaders } from "node:http";
import type { Reply } from "./answer.ts";
import type { EventStream } from "./event-stream.ts";
import type { Fields } from "./read-json.ts";

/** A request and the means to respond to it, from Node's servers or from a web `Request`. */
export interface Exchange {
  readonly method: string | undefined;
  readonly headers: IncomingHttpHeaders;
  /** The URL's query, with or without its question mark. */
  readonly query: string;
  /** Reads and parses the body, within the limits. */
  readFields(): Promise<Fields>;
  send(reply: Reply): void;
  /** `undefined` if responses must not stay open. The page then polls. */
  readonly events: { isGone(): boolean; open(): EventStream } | undefined;
}
