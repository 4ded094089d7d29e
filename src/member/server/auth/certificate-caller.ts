import { EngineError } from "../../../base/errors.ts";
import type { AuthState } from "../../../store/kv/auth/auth-state.ts";
import { keyToString } from "../../../wire/codec/key-string.ts";
import type { Identity } from "../../../wire/codec/kv-command.ts";
import type { Caller } from "../../node/kv-node/caller.ts";
import { TOKEN_LIFETIME_MS } from "./log-in.ts";
import { signToken, type TokenPorts } from "./token.ts";

/** A user whose name is in the verified certificate of its connection. */
export class CertificateCaller implements Caller {
  readonly #user: string;
  readonly #auth: () => AuthState;
  readonly #tokens: TokenPorts;

  constructor(name: string, auth: () => AuthState, tokens: TokenPorts) {
    this.#user = keyToString(Buffer.from(name));
    this.#auth = auth;
    this.#tokens = tokens;
  }

  identityIn(auth: AuthState): Identity {
    const epoch = auth.users.get(this.#user)?.epoch;
    if (epoch !== undefined) return { user: this.#user, epoch, local: false };
    const message = "the common name of the client's certificate is not a user; add it, or sign in";
    throw new EngineError("PERMISSION_DENIED", message);
  }

  /** The member that a call is forwarded to cannot see the certificate, so it gets a token. */
  tokenForMembers(): string | undefined {
    const auth = this.#auth();
    if (!auth.enabled) return undefined;
    return signToken(auth, this.identityIn(auth), TOKEN_LIFETIME_MS, this.#tokens);
  }
}
