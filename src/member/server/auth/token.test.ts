import { describe, expect, it } from "vitest";
import { guardedState, TOKEN_KEY } from "../../../../test/server/auth-changes.ts";
import type { AuthState } from "../../../store/kv/auth/auth-state.ts";
import { ANONYMOUS } from "../../node/kv-node/caller.ts";
import { Callers } from "./callers.ts";
import { newLongLivedToken, signToken, TokenCaller } from "./token.ts";

function ports(nowMs = 1_000, clusterId = "c") {
  return { clusterId, nowMs: () => nowMs };
}

const alice = { user: "alice", epoch: 1, local: false };
const unauthenticated = expect.objectContaining({ code: "UNAUTHENTICATED" });

describe("a login token", () => {
  it("identifies the user until the token expires", () => {
    const { auth } = guardedState();
    let nowMs = 1_000;
    const clock = { clusterId: "c", nowMs: () => nowMs };
    const caller = new TokenCaller(signToken(auth, alice, 500, clock), clock);
    expect(caller.identityIn(auth)).toEqual(alice);
    nowMs = 1_499;
    expect(caller.identityIn(auth)).toEqual(alice);
    nowMs = 1_500;
    expect(() => caller.identityIn(auth)).toThrow(unauthenticated);
  });

  it("is rejected after the signing key or password changes, even if it is cached", () => {
    const { auth, change } = guardedState();
    const caller = new TokenCaller(signToken(auth, alice, 500, ports()), ports());
    expect(caller.identityIn(auth)).toEqual(alice);
    const rekeyed = guardedState().change("disable");
    expect(rekeyed.tokenKey).toEqual(TOKEN_KEY);
    const other = guardedState().change("enable", { secret: new Uint8Array(32) });
    expect(() => caller.identityIn(other)).toThrow(unauthenticated);
    const changed = change("setPassword", { user: "alice" });
    expect(() => caller.identityIn(changed)).toThrow(unauthenticated);
  });

  it("causes a retryable error on a node that does not know the user yet", () => {
    const { auth, change } = guardedState();
    change("addUser", { user: "bob" });
    const newer = change("grantRole", { user: "bob", role: "root" });
    const bob = { user: "bob", epoch: 4, local: false };
    const caller = new TokenCaller(signToken(newer, bob, 500, ports()), ports());
    expect(caller.identityIn(newer)).toEqual(bob);
    const later = expect.objectContaining({ code: "CLUSTER_UNAVAILABLE" });
    expect(() => caller.identityIn(auth)).toThrow(later);
  });

  it.each([
    {
      name: "a token from another cluster",
      made: (auth: AuthState) => signToken(auth, alice, 500, ports(1_000, "d")),
    },
    {
      name: "a token signed with another key",
      made: () => signToken(guardedState().change("enable"), alice, 500, ports()),
    },
    {
      name: "a token with forged claims",
      made: (auth: AuthState) => forged(signToken(auth, alice, 500, ports())),
    },
    {
      name: "a truncated token",
      made: (auth: AuthState) => signToken(auth, alice, 500, ports()).slice(0, -1),
    },
    {
      name: "a token with an extra segment",
      made: (auth: AuthState) => `${signToken(auth, alice, 500, ports())}.x`,
    },
    { name: "an empty token", made: () => "" },
    { name: "a token with an unknown prefix", made: () => "de2.e30.e30" },
    { name: "an oversized token", made: () => `de1.${"A".repeat(2_000)}.A` },
    {
      name: "a long-lived token of an unknown user",
      made: () => newLongLivedToken("bob", "t").token,
    },
    { name: "a long-lived token with a malformed name", made: () => "det.e30.e30" },
    { name: "a long-lived token with invalid JSON", made: () => "det.AAAA.e30" },
  ])("is rejected without being echoed in the error: $name", ({ made }) => {
    const { auth } = guardedState();
    const token = made(auth);
    const caller = new TokenCaller(token, ports());
    expect(() => caller.identityIn(auth)).toThrow(unauthenticated);
    try {
      caller.identityIn(auth);
    } catch (error) {
      const secret = token.split(".").at(-1) ?? "";
      if (secret.length > 8) expect(String(error)).not.toContain(secret);
    }
  });
});

/** Swaps in another user's claims and keeps the original MAC. */
function forged(token: string): string {
  const [prefix, , mac] = token.split(".");
  const claims = Buffer.from(JSON.stringify(["root", 1, 3, 9e15])).toString("base64url");
  return [prefix, claims, mac].join(".");
}

describe("a long-lived token", () => {
  it("stays valid across password changes until it is deleted", () => {
    const { change } = guardedState();
    const { token, hash } = newLongLivedToken("alice", "ci");
    const auth = change("addToken", { user: "alice", token: "ci", secret: hash });
    const caller = new TokenCaller(token, ports());
    expect(caller.identityIn(auth)).toEqual(alice);
    const changed = change("setPassword", { user: "alice" });
    expect(caller.identityIn(changed)).toEqual({ ...alice, epoch: changed.revision });
    const deleted = change("deleteToken", { user: "alice", token: "ci" });
    expect(() => caller.identityIn(deleted)).toThrow(unauthenticated);
  });
});

describe("Callers", () => {
  const { auth } = guardedState();
  const token = signToken(auth, alice, 500, ports(0));
  it.each([
    { name: "Bearer header from a d-engine client", headers: { authorization: `Bearer ${token}` } },
    { name: "token header from an etcd gRPC client", headers: { token } },
    {
      name: "bare authorization header from an etcd HTTP client",
      headers: { authorization: token },
    },
    {
      name: "Bearer header alongside a proxy's token header",
      headers: { authorization: `bearer ${token}`, token: "other" },
    },
  ])("finds a token: $name", ({ headers }) => {
    const given: Readonly<Record<string, string>> = headers;
    const caller = new Callers(ports(0)).of({ get: (name) => [given[name] ?? []].flat() });
    expect(caller.identityIn(auth)).toEqual(alice);
  });

  it("treats a request without a token as anonymous", () => {
    expect(new Callers(ports(0)).of({ get: () => [] })).toBe(ANONYMOUS);
  });
});
