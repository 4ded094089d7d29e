import { realTime } from "../../../base/timing/real-time.ts";
import type { AuthState } from "../../../store/kv/auth/auth-state.ts";
import { LOCAL_IDENTITY } from "../../node/kv-node/caller.ts";
import type { LocalNode } from "../../node/kv-node/local-node.ts";
import { signToken } from "./token.ts";

const lifetimeMs = 3_600_000;

/** Authenticates the embedding program to peers, signing with the replicated token key. */
export class ProgramToken {
  readonly #node: Pick<LocalNode, "auth" | "identity">;
  #made: { readonly of: AuthState; readonly untilMs: number; readonly token: string } | undefined;

  constructor(node: Pick<LocalNode, "auth" | "identity">) {
    this.#node = node;
  }

  /** Returns `undefined` while authentication is disabled. */
  current(): string | undefined {
    const { state } = this.#node.auth;
    if (!state.enabled) return undefined;
    const nowMs = realTime.wallMs();
    if (this.#made?.of !== state || nowMs >= this.#made.untilMs) {
      const ports = { clusterId: this.#node.identity.clusterId, nowMs: () => nowMs };
      const token = signToken(state, LOCAL_IDENTITY, lifetimeMs, ports);
      // Renew at half the lifetime, so that the token never expires in flight.
      this.#made = { of: state, untilMs: nowMs + lifetimeMs / 2, token };
    }
    return this.#made.token;
  }
}
