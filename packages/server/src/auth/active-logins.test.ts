import { beforeEach, describe, expect, it } from "vitest";
import { guardedState } from "../../test/auth-changes.js";
import { ActiveLogins } from "./active-logins.js";
import { signToken, TokenCaller } from "./token.js";

const alice = { user: "alice", epoch: 1, local: false };
const unauthenticated = expect.objectContaining({ code: "UNAUTHENTICATED" });
const idleMs = 1_000;

describe("a login that lasts while it is used", () => {
  let nowMs: number;
  let state: ReturnType<typeof guardedState>;
  let token: string;

  /** Starts a node now. Each call of the result identifies a caller anew. */
  function startNode() {
    const logins = new ActiveLogins(() => state.auth);
    const ports = { clusterId: "c", nowMs: () => nowMs, logins };
    return (given = token) => new TokenCaller(given, ports);
  }

  beforeEach(() => {
    nowMs = 0;
    state = guardedState();
    token = signToken(state.auth, alice, idleMs, { clusterId: "c", nowMs: () => nowMs }, "lastUse");
  });

  it("ends only when it has been idle", () => {
    const caller = startNode();
    for (; nowMs < 5 * idleMs; nowMs += idleMs - 1) {
      expect(caller().identityIn(state.auth)).toEqual(alice);
    }
    nowMs += 1;
    expect(() => caller().identityIn(state.auth)).toThrow(unauthenticated);
  });

  it("is accepted by a restarted or new node only until its signed expiry", () => {
    nowMs = idleMs - 1;
    expect(startNode()().identityIn(state.auth)).toEqual(alice);
    nowMs = idleMs;
    expect(() => startNode()().identityIn(state.auth)).toThrow(unauthenticated);
  });

  it("can be forwarded to a leader that has not seen it in use", () => {
    const leader = startNode();
    const follower = startNode();
    for (; nowMs < 5 * idleMs; nowMs += idleMs / 2) follower().identityIn(state.auth);
    expect(() => leader().identityIn(state.auth)).toThrow(unauthenticated);
    expect(leader(follower().tokenForMembers()).identityIn(state.auth)).toEqual(alice);
    nowMs += idleMs;
    expect(follower().tokenForMembers()).toBeUndefined();
  });

  it("does not end under an open stream, unless the password changes", () => {
    const caller = startNode();
    const stream = caller().forStream();
    stream.identityIn(state.auth);
    nowMs = 5 * idleMs;
    expect(() => caller().forStream().identityIn(state.auth)).toThrow(unauthenticated);
    expect(stream.identityIn(state.auth)).toEqual(alice);
    expect(() => caller().identityIn(state.auth)).toThrow(unauthenticated);
    const changed = state.change("setPassword", { user: "alice" });
    expect(() => stream.identityIn(changed)).toThrow(unauthenticated);
  });

  it("stays tracked among many logins that were used less recently", () => {
    const logins = new ActiveLogins(() => state.auth);
    logins.of("busy", idleMs).untilMs = 5 * idleMs;
    const quiet = logins.of("quiet", 0);
    for (let at = 0; at < 20_000; at++) logins.of(`${at}`, idleMs);
    expect(logins.of("busy", idleMs).untilMs).toBe(5 * idleMs);
    expect(logins.of("quiet", 0)).not.toBe(quiet);
  });
});
