import { EngineError } from "../../../base/errors.ts";
import { isEtcdName } from "../../../store/kv/auth/bounds.ts";
import { keyToString } from "../../../wire/codec/key-string.ts";
import type { DeadlineOptions } from "../../node/driver/request-options.ts";
import type { LocalNode } from "../../node/kv-node/local-node.ts";
import type { Attempts } from "./attempts.ts";
import { PASSWORD_BYTES_MAX, passwordMatches } from "./password.ts";
import { type LifetimeStart, signToken, type TokenPorts } from "./token.ts";

/** Login token lifetime. It balances the cost of renewals against the risk of a stolen token. */
export const TOKEN_LIFETIME_MS = 3_600_000;

/** The dependencies and settings needed to issue tokens. */
export interface Authentication {
  readonly attempts: Attempts;
  readonly tokens: TokenPorts;
  readonly tokenLifetimeMs: number;
}

export interface GivenToken {
  /** Empty while authentication is disabled. */
  readonly token: string;
  readonly lifetimeMs: number;
}

/**
 * Exchanges a user name and password for a token. Before rejecting a login, the node checks whether
 * it has missed an auth change, so that a user just added through another node can log in. Neither
 * the error nor the response time reveals whether the name or the password was wrong.
 *
 * @throws EngineError `UNAUTHENTICATED`, `RATE_LIMITED`, `INVALID_REQUEST`
 */
export async function logIn(
  node: LocalNode,
  { attempts, tokens, tokenLifetimeMs }: Authentication,
  { user: name, password }: { readonly user: string; readonly password: string },
  options: DeadlineOptions,
  countedFrom?: LifetimeStart,
): Promise<GivenToken> {
  const user = keyToString(Buffer.from(name));
  const epochOf = async (): Promise<number | undefined> => {
    const known = node.auth.state.users.get(user);
    const stored = known?.password ?? noPassword;
    const hasOne = stored.length > 0;
    const isRight = await attempts.attempt(user, async () => {
      const matches = await passwordMatches(password, hasOne ? stored : dummyHash);
      return matches && hasOne;
    });
    return isRight ? known?.epoch : undefined;
  };
  const before = node.auth.state;
  if (!before.enabled) return { token: "", lifetimeMs: 0 };
  checkSizes(user, password);
  let epoch = await epochOf();
  if (epoch === undefined && (await hasMissed(before, node, options))) epoch = await epochOf();
  if (epoch === undefined) throw wrongCredentials();
  const identity = { user, epoch, local: false };
  const token = signToken(node.auth.state, identity, tokenLifetimeMs, tokens, countedFrom);
  return { token, lifetimeMs: tokenLifetimeMs };
}

async function hasMissed(
  before: LocalNode["auth"]["state"],
  node: LocalNode,
  { signal, timeoutMs }: DeadlineOptions,
): Promise<boolean> {
  await node.read([], { consistency: "linearizable", signal, timeoutMs });
  return node.auth.state !== before;
}

const noPassword = new Uint8Array(0);
/** A dummy hash, so that checking an unknown user takes as long as checking a real one. */
const dummyHash = Uint8Array.of(1, 14, 8, 1, ...new Uint8Array(48));

function checkSizes(user: string, password: string): void {
  if (isEtcdName(user) && password.length <= PASSWORD_BYTES_MAX) return;
  throw new EngineError("INVALID_REQUEST", "a valid user name and password are required");
}

function wrongCredentials(): EngineError {
  const message = "wrong user name or password";
  return new EngineError("UNAUTHENTICATED", message);
}
