import { EngineError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports/clock.ts";
import { kindOfGiven, nameOfThrown } from "../../base/thrown.ts";
import { auth, create, fromBinary, toBinary } from "../../wire/proto/index.ts";
import type { CallChannel, CallHeaders } from "../../wire/rpc/call-types.ts";
import { pathOf } from "../../wire/rpc/method-path.ts";
import { type FieldChecks, isAnything, isSecret } from "../api/arguments/checks.ts";
import { askNode } from "../protocol/ask-node.ts";
import type { TransportFailure } from "../protocol/client-transport.ts";

/** Credentials for a client: a user and password, or a token. */
export interface CredentialOptions {
  /** The user name. Requires `password`. */
  readonly user?: string | undefined;
  readonly password?: string | undefined;
  /**
   * A token to use instead of a user and password. Surrounding whitespace is ignored. If you pass a
   * function, it is invoked for every call and stream, so it can return a renewed token. If it
   * throws or returns an invalid token, calls reject with `UNAUTHENTICATED` and watches keep
   * retrying.
   */
  readonly token?: string | (() => string | undefined) | undefined;
}

/** @internal */
export const CREDENTIAL_CHECKS: FieldChecks<CredentialOptions> = {
  user: isSecret,
  password: isSecret,
  token: isAnything,
};

/** The node to request a token from, and the request's timeout. */
export interface TokenSource {
  readonly channel: CallChannel;
  readonly address: string;
  readonly clock: Clock;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

const memberTokens = new WeakSet<object>();

/**
 * Marks a token function that signs with a member's copy of the users. The member may be behind its
 * leader, so a refusal of its token is temporary.
 */
export function memberToken(token: () => string | undefined): () => string | undefined {
  memberTokens.add(token);
  return token;
}

/** Delay before retrying a rejected password, so that retries do not lock the user out. */
const refusedForMs = 1_000;

/**
 * A client's credentials, shared by all its connections. The client authenticates only when a node
 * requires it, so there is no overhead on clusters without auth.
 */
export class Credentials {
  readonly #given: CredentialOptions;
  #token: string | undefined;
  #problem: string | undefined;
  /** The last authentication failure, and how long it is cached. */
  #refused: { readonly failure: TransportFailure; readonly untilMs: number } | undefined;
  #renewing: Promise<TransportFailure | undefined> | undefined;

  constructor(given: CredentialOptions) {
    this.#given = given;
  }

  /** The current token, or `undefined` if there is none or it is invalid (see `unusable`). */
  get token(): string | undefined {
    const { token } = this.#given;
    if (typeof token !== "function") return token ?? this.#token;
    this.#problem = undefined;
    try {
      const given: unknown = token();
      const text = typeof given === "string" ? given.trim() : given;
      if (text === undefined || isToken(text)) return text;
      this.#problem =
        text === ""
          ? "returned an empty string"
          : `returned ${kindOfGiven(text)} that is not ${tokenForm}`;
    } catch (error) {
      this.#problem = `threw ${nameOfThrown(error)}`;
    }
    return undefined;
  }

  /** The failure to report if the last call to the token function gave no usable token. */
  get unusable(): TransportFailure | undefined {
    if (this.#problem === undefined) return undefined;
    const message = `nothing was sent: the token function ${this.#problem}`;
    return { kind: "refused", code: "UNAUTHENTICATED", message };
  }

  /**
   * Obtains a token to replace the rejected token `refused`. Resolves to `undefined` on success, or
   * else to the failure. That failure is `refusal` if there is no user to authenticate as.
   */
  renew(
    refused: string | undefined,
    refusal: TransportFailure,
    source: TokenSource,
  ): Promise<TransportFailure | undefined> {
    const { token } = this;
    if (token !== undefined && token !== refused) return Promise.resolve(undefined);
    if (this.#given.user === undefined) return Promise.resolve(refusal);
    if (this.#refused !== undefined && source.clock.nowMs() < this.#refused.untilMs) {
      return Promise.resolve(this.#refused.failure);
    }
    this.#renewing ??= this.#authenticate(source).finally(() => {
      this.#renewing = undefined;
    });
    return this.#renewing;
  }

  /** Returns the failure to report for a call that failed even after `renew`. */
  reported(failure: TransportFailure): TransportFailure {
    const { token } = this.#given;
    const mayBeBehind = typeof token === "function" && memberTokens.has(token);
    if (!mayBeBehind || !lacksToken(failure)) return failure;
    const message =
      "the leader does not accept this node's token yet: the node is still catching up, or its clock is wrong";
    return { kind: "refused", code: "CLUSTER_UNAVAILABLE", message };
  }

  async #authenticate(source: TokenSource): Promise<TransportFailure | undefined> {
    const { user = "", password = "" } = this.#given;
    const { channel, address, clock, timeoutMs, signal } = source;
    const request = create(auth.AuthenticateRequestSchema, { user, password });
    const body = toBinary(auth.AuthenticateRequestSchema, request);
    const path = pathOf(auth.AuthService.method.authenticate);
    const question = { path, address, body, timeoutMs, signal };
    const answer = await askNode(channel, question);
    if (!(answer instanceof Uint8Array)) {
      const untilMs = clock.nowMs() + refusedForMs;
      this.#refused = lacksToken(answer) ? { failure: answer, untilMs } : undefined;
      return answer;
    }
    const { token } = fromBinary(auth.AuthenticateResponseSchema, answer);
    this.#token = token === "" ? undefined : token;
    return undefined;
  }
}

/** Returns the authorization header for `token`. */
export function headersOf(token: string | undefined): CallHeaders | undefined {
  return token === undefined ? undefined : { authorization: `Bearer ${token}` };
}

const tokenForm = "printable ASCII without spaces, at most 1024 characters";

function isToken(value: unknown): value is string {
  return typeof value === "string" && /^[\x21-\x7e]{1,1024}$/.test(value);
}

/** Whether the node rejected the call as unauthenticated. */
export function lacksToken(failure: TransportFailure): boolean {
  return failure.kind === "refused" && failure.code === "UNAUTHENTICATED";
}

/** @throws EngineError `INVALID_REQUEST`, whose message never contains a secret */
export function credentialsOf(given: CredentialOptions): Credentials | undefined {
  const { user, password, token } = given;
  if (token !== undefined) {
    if (user !== undefined || password !== undefined)
      refuse("token cannot be combined with user or password");
    if (typeof token === "function") return new Credentials({ token });
    const text = typeof token === "string" ? token.trim() : token;
    if (!isToken(text)) refuse(`token must be ${tokenForm}`);
    return new Credentials({ token: text });
  }
  if (user === undefined && password === undefined) return undefined;
  if (typeof user !== "string" || user === "") refuse("password requires a user");
  if (typeof password !== "string" || password === "") refuse("user requires a password");
  return new Credentials({ user, password });
}

function refuse(message: string): never {
  throw new EngineError("INVALID_REQUEST", message);
}
