import { type Clock, EngineError, kindOfGiven, nameOfThrown } from "@d-engine/core";
import { auth, create, fromBinary, toBinary } from "@d-engine/proto";
import type { CallChannel, CallHeaders } from "@d-engine/rpc";
import { pathOf } from "@d-engine/rpc";
import { type FieldChecks, isAnything, isSecret } from "../api/arguments/checks.js";
import { askNode } from "../protocol/ask-node.js";
import type { TransportFailure } from "../protocol/client-transport.js";

/** How a client signs in: with a user and password, or with a token. */
export interface CredentialOptions {
  /** The name of the user. Give the `password`, too. */
  readonly user?: string | undefined;
  readonly password?: string | undefined;
  /**
   * A token in place of a user. A function is called for every call and stream, so it can return a
   * renewed token. Surrounding white space is ignored. If the function throws or returns something
   * else, calls reject with `UNAUTHENTICATED`, and watches wait.
   */
  readonly token?: string | (() => string | undefined) | undefined;
}

/** @internal */
export const CREDENTIAL_CHECKS: FieldChecks<CredentialOptions> = {
  user: isSecret,
  password: isSecret,
  token: isAnything,
};

/** The node that is asked for a token, and for how long. */
export interface TokenSource {
  readonly channel: CallChannel;
  readonly address: string;
  readonly clock: Clock;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

/** No faster than nodes forgive: calls with a wrong password must not lock its user out. */
const refusedForMs = 1_000;

const authenticatePath = pathOf(auth.AuthService.method.authenticate);

/**
 * What a client shows to nodes, one for all its connections. Nothing is asked for before a node
 * wants it: a cluster that asks for no users costs nothing.
 */
export class Credentials {
  readonly #given: CredentialOptions;
  #token: string | undefined;
  #problem: string | undefined;
  /** What a wrong password was answered with, and until when that is not tried again. */
  #refused: { readonly failure: TransportFailure; readonly untilMs: number } | undefined;
  #renewing: Promise<TransportFailure | undefined> | undefined;

  constructor(given: CredentialOptions) {
    this.#given = given;
  }

  /** As it is sent now; `undefined` too where `unusable` says why there is none. */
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
          ? "returned an empty text"
          : `gave ${kindOfGiven(text)} that is not ${tokenForm}`;
    } catch (error) {
      this.#problem = `threw ${nameOfThrown(error)}`;
    }
    return undefined;
  }

  /** Why nothing can be sent: the token that was asked for last cannot be used. */
  get unusable(): TransportFailure | undefined {
    if (this.#problem === undefined) return undefined;
    const message = `nothing was sent: the token function ${this.#problem}`;
    return { kind: "refused", code: "UNAUTHENTICATED", message };
  }

  /**
   * After a node did not take `refused`, or with the first call: gets another token. Resolves with
   * `undefined` when there is one, or with why there is none: `refusal`, if nothing can be asked for.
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

  async #authenticate(source: TokenSource): Promise<TransportFailure | undefined> {
    const { user = "", password = "" } = this.#given;
    const { channel, address, clock, timeoutMs, signal } = source;
    const request = create(auth.AuthenticateRequestSchema, { user, password });
    const body = toBinary(auth.AuthenticateRequestSchema, request);
    const question = { path: authenticatePath, address, body, timeoutMs, signal };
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

/** What goes with a call, to show the token. */
export function headersOf(token: string | undefined): CallHeaders | undefined {
  return token === undefined ? undefined : { authorization: `Bearer ${token}` };
}

const tokenForm = "printable ASCII without spaces, at most 1024 characters";

function isToken(value: unknown): value is string {
  return typeof value === "string" && /^[\x21-\x7e]{1,1024}$/.test(value);
}

/** Whether the node does not know who asks. */
export function lacksToken(failure: TransportFailure): boolean {
  return failure.kind === "refused" && failure.code === "UNAUTHENTICATED";
}

/** @throws EngineError `INVALID_REQUEST`, never with what is secret */
export function credentialsOf(given: CredentialOptions): Credentials | undefined {
  const { user, password, token } = given;
  if (token !== undefined) {
    if (user !== undefined || password !== undefined)
      refuse("give either a token or a user, not both");
    if (typeof token === "function") return new Credentials({ token });
    const text = typeof token === "string" ? token.trim() : token;
    if (!isToken(text)) refuse(`token must be ${tokenForm}`);
    return new Credentials({ token: text });
  }
  if (user === undefined && password === undefined) return undefined;
  if (typeof user !== "string" || user === "") refuse("a password needs the name of its user");
  if (typeof password !== "string" || password === "") refuse("a user needs its password");
  return new Credentials({ user, password });
}

function refuse(message: string): never {
  throw new EngineError("INVALID_REQUEST", message);
}
