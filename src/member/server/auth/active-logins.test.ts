import { beforeEach, describe, expect, it } from "vitest";
import { guardedState } from "../../../../test/server/auth-changes.ts";
import { ActiveLogins, type LoginRecord, type RecordedLogin } from "./active-logins.ts";
import { signToken, TokenCaller } from "./token.ts";

const alice = { user: "alice", epoch: 1, local: false };
const unauthenticated = expect.objectContaining({ code: "UNAUTHENTICATED" });
const idleMs = 1_000;

describe("a login that lasts while it is used", () => {
  let nowMs: number;
  let state: ReturnType<typeof guardedState>;
  let token: string;

  /** Starts a node now. Each call of the result identifies a caller anew. */
  function startNode(record?: LoginRecord) {
    const logins = new ActiveLogins(() => state.auth, record);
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

  describe("on a node that keeps a record", () => {
    let saved: readonly RecordedLogin[];
    let saves: number;
    let due: (() => void) | undefined;
    beforeEach(() => {
      [saved, saves] = [[], 0];
    });

    /** Kills the node, if any, and starts it again. */
    function restart() {
      due = undefined;
      const setTimer = (_ms: number, callback: () => void) => {
        due = callback;
        return { cancel: () => undefined };
      };
      const save = (logins: readonly RecordedLogin[]) => {
        [saved, saves] = [logins, saves + 1];
        return true;
      };
      return startNode({ clock: { wallMs: () => nowMs, setTimer }, restored: saved, save });
    }

    function pass(durationMs: number, use?: () => unknown): void {
      for (const endMs = nowMs + durationMs; nowMs < endMs; nowMs += idleMs / 4) {
        use?.();
        const callback = due;
        due = undefined;
        callback?.();
      }
    }

    it("survives crashes while it is in use, at the cost of one write", () => {
      const caller = restart();
      pass(5 * idleMs, () => caller().identityIn(state.auth));
      nowMs += 5 * idleMs;
      restart();
      pass(idleMs / 2);
      expect(restart()().identityIn(state.auth)).toEqual(alice);
      expect(saves).toBe(1);
    });

    it("stays expired after a crash, and leaves no timer", () => {
      const caller = restart();
      pass(5 * idleMs, () => caller().identityIn(state.auth));
      pass(2 * idleMs);
      expect(due).toBeUndefined();
      expect(() => restart()().identityIn(state.auth)).toThrow(unauthenticated);
    });

    it("is not recorded if it is used only once", () => {
      restart()().identityIn(state.auth);
      pass(2 * idleMs);
      expect(saves).toBe(0);
    });
  });

  it("is accepted by a node without a record only until its signed expiry", () => {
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
    logins.of("busy", idleMs, idleMs).untilMs = 5 * idleMs;
    const quiet = logins.of("quiet", 0, idleMs);
    for (let at = 0; at < 20_000; at++) logins.of(`${at}`, idleMs, idleMs);
    expect(logins.of("busy", idleMs, idleMs).untilMs).toBe(5 * idleMs);
    expect(logins.of("quiet", 0, idleMs)).not.toBe(quiet);
  });
});
