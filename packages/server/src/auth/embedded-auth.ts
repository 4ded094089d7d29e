import type { AuthAdmin, CallOptions } from "@d-engine/client";
import {
  type AuthPort,
  type AuthRequest,
  connectAuthPort,
  PortAuthAdmin,
} from "@d-engine/client/internal";
import { isEngineError } from "@d-engine/core";
import type { LocalNode } from "@d-engine/node";
import { create, auth as proto } from "@d-engine/proto";
import type { NodeSecurity } from "../security/node-security.js";
import type { Attempts } from "./attempts.js";
import { changeUsers } from "./change-users.js";
import { describeUsers } from "./describe-users.js";
import { ProgramToken } from "./program-token.js";

/** Manages the cluster's users and roles through a node in this process, with full access. */
export function embeddedAuth(
  node: LocalNode,
  attempts: Attempts,
  security: Pick<NodeSecurity, "clientTls">,
  timeoutMs: number,
): AuthAdmin {
  return new PortAuthAdmin(new EmbeddedAuthPort(node, attempts, security, timeoutMs));
}

/** Forwards auth changes to the current leader. */
class EmbeddedAuthPort implements AuthPort {
  readonly #node: LocalNode;
  readonly #attempts: Attempts;
  readonly #security: Pick<NodeSecurity, "clientTls">;
  readonly #timeoutMs: number;

  constructor(
    node: LocalNode,
    attempts: Attempts,
    security: Pick<NodeSecurity, "clientTls">,
    timeoutMs: number,
  ) {
    this.#node = node;
    this.#attempts = attempts;
    this.#security = security;
    this.#timeoutMs = timeoutMs;
  }

  async change(request: AuthRequest, options?: CallOptions): Promise<{ readonly token: string }> {
    const timed = { timeoutMs: this.#timeoutMs, ...options };
    const message = create(proto.ChangeRequestSchema, request);
    try {
      return await changeUsers(this.#node, this.#attempts, message, timed);
    } catch (error) {
      if (!isEngineError(error, "NOT_LEADER")) throw error;
      return await this.#forward(request, timed, error);
    }
  }

  describe(options?: CallOptions): Promise<proto.DescribeResponse> {
    return describeUsers(this.#node, { timeoutMs: this.#timeoutMs, ...options });
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  /** Retries a rejected change via the peers. This is rare, so it opens its own connection. */
  async #forward(
    request: AuthRequest,
    options: CallOptions,
    refusal: Error,
  ): Promise<{ readonly token: string }> {
    const { configuration, nodeId } = this.#node.status();
    const others = configuration.members.filter(({ id }) => id !== nodeId);
    if (others.length === 0) throw refusal;
    const token = new ProgramToken(this.#node);
    const addresses = others.map(({ address }) => address);
    const remote = connectAuthPort(addresses, {
      token: () => token.current(),
      tls: this.#security.clientTls,
    });
    try {
      return await remote.change(request, options);
    } finally {
      await remote.close();
    }
  }
}
