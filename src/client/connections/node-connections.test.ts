import { beforeEach, describe, expect, it } from "vitest";
import type { Clock } from "../../base/ports/clock.ts";
import { CALL_STATUS, type CallStatus } from "../../wire/rpc/call-status.ts";
import type { CallEnd, CallStart, NodeChannel } from "../../wire/rpc/call-types.ts";
import type { TransportAnswer } from "../protocol/client-transport.ts";
import { CODE_TRAILER, sessionNumberOf } from "../protocol/wire-errors.ts";
import { type ConnectOptions, resolveConnectOptions } from "./connect-options.ts";
import { NodeConnections } from "./node-connections.ts";

const address = "node:1";

let nowMs: number;
let isReachable: boolean;
/** The method names of the calls made. */
let calls: string[];
/** The number of connections closed. */
let closed: number;
let tokens: (string | undefined)[];
/** The status returned for each method. Unlisted methods get an empty response. */
let ends: Readonly<Record<string, CallStatus>>;

const clock: Clock = {
  nowMs: () => nowMs,
  wallMs: () => nowMs,
  setTimer: () => ({ cancel: () => undefined }),
  defer: (callback) => void Promise.resolve().then(callback),
};

const take = ({ path, headers }: CallStart): CallEnd => {
  const method = path.slice(path.lastIndexOf("/") + 1);
  calls.push(method);
  tokens.push(headers?.authorization);
  const status = ends[method] ?? "OK";
  const code = status === "UNAUTHENTICATED" ? [`${sessionNumberOf(status)}`] : [];
  const metadata = { get: (name: string) => (name === CODE_TRAILER ? code : []) };
  return { code: CALL_STATUS[status], details: "", metadata };
};

const openChannel = (): NodeChannel => ({
  get isUp() {
    return isReachable;
  },
  becomesUp: async () => {
    await Promise.resolve(); // connecting is asynchronous
    return isReachable;
  },
  noConnection: async () => `${address}: connection refused`,
  renew: () => undefined,
  close: () => {
    closed += 1;
  },
  ask: (call, _request, done) => {
    const end = take(call);
    clock.defer(() => done(end.code === CALL_STATUS.OK ? new Uint8Array(0) : end));
    return () => undefined;
  },
  open: (call, listener) => {
    const end = take(call);
    clock.defer(() => listener.ended(end));
    const nothing = (): void => undefined;
    return { send: nothing, end: nothing, cancel: nothing, pause: nothing, resume: nothing };
  },
});

const connectionsOf = (options: ConnectOptions): NodeConnections =>
  new NodeConnections(resolveConnectOptions([address], options), {
    openChannel,
    clock,
    random: { next: () => 0.5 },
  });

const read = (connections: NodeConnections): Promise<TransportAnswer> =>
  connections.call<"read">(
    address,
    { kind: "read", keys: [], consistency: undefined },
    { timeoutMs: 100 },
  );

beforeEach(() => {
  nowMs = 0;
  isReachable = true;
  closed = 0;
  calls = [];
  tokens = [];
  ends = { Session: "UNIMPLEMENTED" };
});

describe("NodeConnections", () => {
  it("reports the node as unreachable and sends nothing if it cannot connect", async () => {
    isReachable = false;
    const answer = await read(connectionsOf({}));
    expect(answer).toEqual({
      kind: "failed",
      failure: { kind: "unreachable", message: "node:1: connection refused" },
    });
    expect(calls).toEqual([]);
  });

  it("waits a minute before retrying the operation stream on a node that did not support it", async () => {
    const connections = connectionsOf({ token: "abc" });
    await read(connections);
    await read(connections);
    expect(calls).toEqual(["Session", "HandleClientRead", "HandleClientRead"]);
    expect(new Set(tokens)).toEqual(new Set(["Bearer abc"]));
    nowMs = 60_000;
    await read(connections);
    expect(calls.slice(3)).toEqual(["Session", "HandleClientRead"]);
  });

  it("retries a wrong password at most once per second", async () => {
    ends = { HandleClientRead: "UNAUTHENTICATED", Authenticate: "UNAUTHENTICATED" };
    const connections = connectionsOf({ user: "me", password: "wrong", session: false });
    const passwords = (): number => calls.filter((method) => method === "Authenticate").length;
    for (const [atMs, tried] of [
      [0, 1],
      [999, 1],
      [1_000, 2],
    ] as const) {
      nowMs = atMs;
      expect(await read(connections)).toMatchObject({ failure: { kind: "refused" } });
      expect(passwords()).toBe(tried);
    }
  });

  it("keeps the connection to a removed member until its calls complete", async () => {
    const connections = connectionsOf({ session: false });
    const answer = read(connections);
    connections.retain([]);
    expect(closed).toBe(0);
    await answer;
    connections.retain([]);
    expect(closed).toBe(1);
  });

  it("evicts only idle connections when it needs a slot for a new address", async () => {
    const connections = connectionsOf({ session: false });
    const ask = (number: number) =>
      connections.call<"metadata">(`node:${number}`, { kind: "metadata" }, { timeoutMs: 100 });
    const underWay = Array.from({ length: 64 }, (_, at) => ask(at + 1));
    expect(await ask(65)).toMatchObject({ failure: { kind: "unreachable" } });
    await Promise.all(underWay);
    expect(calls).toHaveLength(64);
    await ask(66);
    expect([calls.length, closed]).toEqual([65, 1]);
  });

  it("sends nothing if the caller aborts while connecting", async () => {
    const connections = connectionsOf({ session: false });
    const caller = new AbortController();
    isReachable = false;
    const answer = connections.call<"read">(
      address,
      { kind: "read", keys: [], consistency: undefined },
      { timeoutMs: 100, signal: caller.signal },
    );
    isReachable = true;
    caller.abort();
    expect(await answer).toMatchObject({ failure: { kind: "aborted" } });
    expect(calls).toEqual([]);
  });
});
