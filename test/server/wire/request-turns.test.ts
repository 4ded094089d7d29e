// @group processes
import { type AddressInfo, createServer } from "node:net";
import { describe, expect, it, onTestFinished } from "vitest";
import { newPortMetrics } from "../../../src/member/server/wire/port-metrics.ts";
import { RequestTurns } from "../../../src/member/server/wire/request-turns.ts";
import { nodeClock } from "../../../src/store/storage/node/node-clock.ts";
import { ServerConnection } from "../../../src/wire/rpc/server/server-connection.ts";
import { callHeaders, FRAME, frame, RawSocket } from "../raw-socket.ts";

const wholeRequest = 5;

/** Starts a port where each request takes 4 ms and the test advances the event loop manually. */
async function slowPort() {
  let nowMs = 0;
  const deferred: (() => void)[] = [];
  const clock = {
    ...nodeClock,
    nowMs: () => nowMs,
    defer: (callback: () => void) => deferred.push(callback),
  };
  const metrics = newPortMetrics();
  const turns = new RequestTurns(clock, metrics);
  const served: string[] = [];
  const connections: ServerConnection[] = [];
  const server = createServer((socket) => {
    const connection = new ServerConnection(socket, {
      streamsMax: 100,
      headerBytesMax: 16_384,
      turns,
      isOfMember: (path) => path.startsWith("/member"),
      isOpenEnded: () => true,
      receivesMuch: () => undefined,
      lingering: () => 0,
      closed: () => undefined,
      onError: (error) => expect.unreachable(String(error)),
      onFlood: () => undefined,
      opened: (_stream, { path }) => {
        nowMs += 4;
        served.push(path);
        return undefined;
      },
    });
    connections.push(connection);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => {
    for (const connection of connections) connection.destroy();
    server.close();
  });
  const caller = async (name: string) => {
    const at = connections.length;
    const socket = await RawSocket.open(`127.0.0.1:${(server.address() as AddressInfo).port}`);
    onTestFinished(() => socket.close());
    socket.sendPreface();
    await expect.poll(() => connections[at]?.settingsAcked).toBe(true);
    let sent = 0;
    const request = () => {
      sent += 1;
      return frame(FRAME.HEADERS, wholeRequest, 2 * sent - 1, callHeaders(`/${name}${sent}`));
    };
    return (requests: number) => socket.send(...Array.from({ length: requests }, request));
  };
  /** Runs one event-loop iteration and returns the requests that it served. */
  const turn = (): string[] => {
    served.length = 0;
    for (const callback of deferred.splice(0)) callback();
    return [...served];
  };
  return { caller, turn, served, metrics, connections };
}

describe("a server with more requests than fit in one time slice", () => {
  it("serves the rest in later event-loop iterations, in order and round-robin by connection", async () => {
    const { caller, turn, served, metrics } = await slowPort();
    const [a, b] = [await caller("a"), await caller("b")];
    a(9);
    await expect.poll(() => metrics.requestWaits).toBe(1);
    b(2);
    await expect.poll(() => metrics.requestWaits).toBe(2);
    expect(served).toEqual(["/a1", "/a2", "/a3"]);
    expect(turn()).toEqual(["/a4", "/a5", "/a6", "/a7"]);
    expect(turn()).toEqual(["/b1", "/b2", "/a8", "/a9"]);
  });

  it("stops reading from a connection until its queued requests are served", async () => {
    const { caller, turn, served, metrics, connections } = await slowPort();
    const a = await caller("a");
    a(4);
    await expect.poll(() => metrics.requestWaits).toBe(1);
    a(1);
    await expect.poll(() => connections[0]?.socket.readableLength).toBeGreaterThan(0);
    expect(turn()).toEqual(["/a4"]);
    await expect.poll(() => served).toEqual(["/a4", "/a5"]);
  });

  it("serves members' requests without queuing them", async () => {
    const { caller, turn, served, metrics } = await slowPort();
    const [a, member] = [await caller("a"), await caller("member")];
    member(1);
    await expect.poll(() => served).toEqual(["/member1"]);
    turn();
    a(9);
    await expect.poll(() => metrics.requestWaits).toBe(1);
    member(1);
    await expect.poll(() => served.at(-1)).toBe("/member2");
  });
});
