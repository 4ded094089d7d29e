import type { ReceivedHeaders } from "../../../wire/rpc/call-types.ts";
import { ANONYMOUS, type Caller } from "../../node/kv-node/caller.ts";
import { TokenCaller, type TokenPorts } from "./token.ts";

/** Maximum size of the token cache. The oldest entry is evicted first. */
const callersMax = 1_024;

const bearer = /^bearer +/i;

/** Identifies the caller of a request from its headers. */
export class Callers {
  readonly #ports: TokenPorts;
  readonly #byToken = new Map<string, TokenCaller>();

  constructor(ports: TokenPorts) {
    this.#ports = ports;
  }

  /** Returns the caller. Its token is verified later, when the call is served. */
  of(headers: ReceivedHeaders): Caller {
    const [header] = headers.get("authorization");
    const text = header?.toString();
    if (text !== undefined && bearer.test(text)) return this.ofHeader(text);
    // etcd clients send the token in a `token` header.
    const token = headers.get("token")[0]?.toString() ?? text;
    return token === undefined ? ANONYMOUS : this.ofHeader(token);
  }

  /** Returns the caller for an `authorization` header value. The `Bearer` prefix is optional. */
  ofHeader(header: string): Caller {
    const token = header.replace(bearer, "");
    const known = this.#byToken.get(token);
    if (known !== undefined) return known;
    const caller = new TokenCaller(token, this.#ports);
    if (token.length > 0 && token.length <= 1_024) this.#remember(token, caller);
    return caller;
  }

  #remember(token: string, caller: TokenCaller): void {
    if (this.#byToken.size >= callersMax) {
      const [oldest] = this.#byToken.keys();
      if (oldest !== undefined) this.#byToken.delete(oldest);
    }
    this.#byToken.set(token, caller);
  }
}
