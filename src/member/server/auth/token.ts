import { createHash, createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { AuthState } from "../../../store/kv/auth/auth-state.ts";
import type { Identity } from "../../../wire/codec/kv-command.ts";
import { type Caller, LOCAL_IDENTITY } from "../../node/kv-node/caller.ts";
import type { ActiveLogins, LoginActivity } from "./active-logins.ts";

/**
 * There are two kinds of token. Both are ASCII and are sent as `authorization: Bearer TOKEN`:
 *
 * - `de1.CLAIMS.MAC` is issued at login. CLAIMS is a base64url JSON array: user, password epoch,
 *   the node's auth revision, and wall-clock expiry in ms. MAC is an HMAC-SHA256 of the cluster id
 *   and claims, with a key from the replicated state. Every node of this cluster accepts the token.
 *   No other cluster does, not even one restored from a backup.
 *   A login through the etcd API has a fifth claim: the ms that it lasts after each use.
 * - `det.NAME.SECRET` is for programs and is valid until deleted. NAME is a base64url JSON array:
 *   user, token id. SECRET is 32 random bytes; the state stores their SHA-256.
 *
 * The wall clock only limits how long a stolen token is useful. Changes to a user, password or
 * permission take effect through the replicated state, whatever the clock says. Cluster time would
 * not work here, because it advances only while something depends on it.
 */

const sessionPrefix = "de1";
const longLivedPrefix = "det";
const tokenCharsMax = 1_024;

export interface TokenPorts {
  readonly clusterId: string;
  /** Returns the wall-clock time. */
  readonly nowMs: () => number;
  /** If absent, every login ends at its signed expiry. */
  readonly logins?: ActiveLogins;
}

/** The moment from which a token's lifetime is counted. */
export type LifetimeStart = "login" | "lastUse";

/** Signs a token for an authenticated user or for a node's embedding program. */
export function signToken(
  auth: AuthState,
  { user, epoch }: Identity,
  lifetimeMs: number,
  ports: TokenPorts,
  countedFrom: LifetimeStart = "login",
): string {
  const claims = [user, epoch, auth.revision, ports.nowMs() + lifetimeMs];
  if (countedFrom === "lastUse") claims.push(lifetimeMs);
  const encoded = Buffer.from(JSON.stringify(claims)).toString("base64url");
  const mac = macOf(auth.tokenKey, ports.clusterId, encoded).toString("base64url");
  return `${sessionPrefix}.${encoded}.${mac}`;
}

/** Creates a long-lived token and the hash to store for it. */
export function newLongLivedToken(
  user: string,
  id: string,
): { readonly token: string; readonly hash: Uint8Array } {
  const secret = randomBytes(32);
  const name = Buffer.from(JSON.stringify([user, id])).toString("base64url");
  const token = `${longLivedPrefix}.${name}.${secret.toString("base64url")}`;
  return { token, hash: sha256(secret) };
}

/** A caller identified by a token. Caches the verification until the auth state changes. */
export class TokenCaller implements Caller {
  readonly #token: string;
  readonly #ports: TokenPorts;
  #known: Known | undefined;

  constructor(token: string, ports: TokenPorts) {
    this.#token = token;
    this.#ports = ports;
  }

  identityIn(auth: AuthState): Identity {
    return this.#use(auth, false);
  }

  tokenForMembers(): string | undefined {
    return this.#resign(this);
  }

  forStream(): Caller {
    let isAdmitted = false;
    const caller: Caller = {
      identityIn: (auth) => {
        const identity = this.#use(auth, isAdmitted);
        isAdmitted = true;
        return identity;
      },
      tokenForMembers: () => this.#resign(caller),
    };
    return caller;
  }

  #use(auth: AuthState, ignoresExpiry: boolean): Identity {
    const { found, activity } = this.#verified(auth);
    const nowMs = this.#ports.nowMs();
    if (nowMs >= (activity ?? found).untilMs) {
      // An open stream outlives its login, but must not bring it back for other calls.
      if (ignoresExpiry) return found.identity;
      throw unauthenticated("token has expired; sign in again");
    }
    if (activity !== undefined) activity.untilMs = Math.max(activity.untilMs, nowMs + found.idleMs);
    return found.identity;
  }

  #verified(auth: AuthState): Known {
    if (this.#known?.auth === auth) return this.#known;
    const { clusterId, logins } = this.#ports;
    const found = verifyToken(this.#token, auth, clusterId);
    const { untilMs, idleMs } = found;
    const activity = idleMs > 0 ? logins?.of(this.#token, untilMs, idleMs) : undefined;
    this.#known = { auth, found, activity };
    return this.#known;
  }

  /** The leader may not have seen this login in use, so it gets a token that it accepts anyway. */
  #resign(caller: Caller): string | undefined {
    const auth = this.#ports.logins?.auth();
    if (auth?.enabled !== true) return undefined;
    try {
      const known = this.#verified(auth);
      if (known.activity === undefined) return undefined;
      const identity = caller.identityIn(auth);
      const nowMs = this.#ports.nowMs();
      if (known.forwarded === undefined || nowMs >= known.forwarded.renewAtMs) {
        const token = signToken(auth, identity, forwardedLifetimeMs, this.#ports);
        known.forwarded = { token, renewAtMs: nowMs + forwardedLifetimeMs / 2 };
      }
      return known.forwarded.token;
    } catch (error) {
      // This node may be behind, so the leader gets the original token and decides.
      if (isEngineError(error)) return undefined;
      throw error;
    }
  }
}

/** Long enough to cover any difference between the members' clocks. */
const forwardedLifetimeMs = 3_600_000;

/** The verification of a token under one auth state. */
interface Known {
  readonly auth: AuthState;
  readonly found: Found;
  readonly activity: LoginActivity | undefined;
  forwarded?: { readonly token: string; readonly renewAtMs: number };
}

interface Found {
  readonly identity: Identity;
  /** Wall-clock expiry time. */
  readonly untilMs: number;
  /** How long the login lasts after each use, or 0 if its expiry is fixed. */
  readonly idleMs: number;
}

/** @throws EngineError `UNAUTHENTICATED` or `CLUSTER_UNAVAILABLE`. Errors never quote the token. */
function verifyToken(token: string, auth: AuthState, clusterId: string): Found {
  const [prefix, name, secret, ...rest] = token.length > tokenCharsMax ? [] : token.split(".");
  if (name === undefined || secret === undefined || rest.length > 0) throw notAToken();
  if (prefix === sessionPrefix) return verifyLoginToken(name, secret, auth, clusterId);
  if (prefix === longLivedPrefix) return verifyLongLivedToken(name, secret, auth);
  throw notAToken();
}

type LoginClaims = [
  user: string,
  epoch: number,
  revision: number,
  untilMs: number,
  idleMs?: number,
];

function verifyLoginToken(claims: string, mac: string, auth: AuthState, clusterId: string): Found {
  const expected = macOf(auth.tokenKey, clusterId, claims);
  if (!isEqual(Buffer.from(mac, "base64url"), expected)) {
    throw unauthenticated("the token is from another cluster: sign in again");
  }
  // The MAC is valid, so we wrote these claims and can trust their shape.
  const [user, epoch, revision, untilMs, idleMs = 0] = parsed(claims) as LoginClaims;
  if (user === "") return { identity: LOCAL_IDENTITY, untilMs, idleMs };
  const known = auth.users.get(user);
  if (known?.epoch !== epoch && revision > auth.revision) {
    const message = "this node does not know the user or its new password yet; try again";
    throw new EngineError("CLUSTER_UNAVAILABLE", message);
  }
  if (known?.epoch !== epoch) {
    throw unauthenticated("the token's user was deleted or has a new password");
  }
  return { identity: { user, epoch, local: false }, untilMs, idleMs };
}

function verifyLongLivedToken(name: string, secret: string, auth: AuthState): Found {
  const [user, id] = parsed(name);
  const known = auth.users.get(String(user));
  const hash = known?.tokens.find((token) => token.id === id)?.hash;
  const given = sha256(Buffer.from(secret, "base64url"));
  if (known === undefined || hash === undefined || !isEqual(given, hash)) {
    throw unauthenticated("the token does not exist or was deleted");
  }
  const identity = { user: known.name, epoch: known.epoch, local: false };
  return { identity, untilMs: Number.POSITIVE_INFINITY, idleMs: 0 };
}

function parsed(encoded: string): readonly unknown[] {
  try {
    const value: unknown = JSON.parse(Buffer.from(encoded, "base64url").toString());
    return Array.isArray(value) ? value : [];
  } catch {
    throw notAToken();
  }
}

function macOf(key: Uint8Array, clusterId: string, claims: string): Buffer {
  const signed = [clusterId, claims].join("\n");
  return createHmac("sha256", key).update(signed).digest();
}

function sha256(bytes: Uint8Array): Uint8Array {
  return createHash("sha256").update(bytes).digest();
}

function isEqual(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && timingSafeEqual(a, b);
}

function notAToken(): EngineError {
  return unauthenticated('malformed token; send "authorization: Bearer TOKEN"');
}

function unauthenticated(message: string): EngineError {
  return new EngineError("UNAUTHENTICATED", message);
}
