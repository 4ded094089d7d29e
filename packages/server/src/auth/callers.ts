import { ANONYMOUS, type Caller } from "@d-engine/node";
import type { ReceivedHeaders } from "@d-engine/rpc";
import { TokenCaller, type TokenPorts } from "./token.js";

/** Tokens that are remembered as checked; the one that was met first is forgotten first. */
const callersMax = 1_024;

const bearer = /^bearer +/i;

/** Finds out who makes a call, by what comes with it. */
export class Callers {
  readonly #ports: TokenPorts;
  readonly #byToken = new Map<string, TokenCaller>();

  constructor(ports: TokenPorts) {
    this.#ports = ports;
  }

  /** Nothing is checked here: whether anybody is asked for is decided when the call is served. */
  of(headers: ReceivedHeaders): Caller {
    const [header] = headers.get("authorization");
    const text = header?.toString();
    if (text !== undefined && bearer.test(text)) return this.ofHeader(text);
    // As clients of etcd send it.
    const token = headers.get("token")[0]?.toString() ?? text;
    return token === undefined ? ANONYMOUS : this.ofHeader(token);
  }

  /** By the value of an `authorization` header, of whichever protocol: a token, as a rule behind `Bearer`. */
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
