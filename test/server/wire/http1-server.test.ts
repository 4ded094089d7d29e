// @group processes
import { once } from "node:events";
import { createServer } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { silentLogger } from "../../../src/base/ports/logger.ts";
import { Http1Server } from "../../../src/member/server/wire/http1/http1-server.ts";
import { nodePorts } from "../../../src/member/server/wire/node-ports.ts";
import { PORT_DEFAULTS } from "../../../src/member/server/wire/port-settings.ts";
import { RequestTurns } from "../../../src/member/server/wire/request-turns.ts";
import { nodeClock } from "../../../src/store/storage/node/node-clock.ts";
import { freePort } from "../../../tools/harness/index.ts";
import { RawSocket } from "../raw-socket.ts";

/** Starts a server with this handler, and opens a connection to it. */
async function connectTo(clock, handle) {
  const { metrics, events } = nodePorts(PORT_DEFAULTS, silentLogger, clock.nowMs);
  const turns = new RequestTurns(clock, metrics);
  const http = new Http1Server({ ...PORT_DEFAULTS, metrics, events, turns, handle });
  const port = await freePort();
  const server = createServer((socket) => http.serve(socket)).listen(port, "127.0.0.1");
  await once(server, "listening");
  const client = await RawSocket.open(`127.0.0.1:${port}`);
  onTestFinished(() => {
    client.close();
    http.destroy();
    server.close();
  });
  return { client, metrics };
}

it("starts a pipelined request only after the response before it has ended", async () => {
  const responses = [];
  const { client } = await connectTo(nodeClock, (_request, response) => responses.push(response));
  client.send(Buffer.from("GET / HTTP/1.1\r\nhost: n\r\n\r\n".repeat(3)));
  for (let ended = 0; ended < 3; ended++) {
    await expect.poll(() => responses.length).toBeGreaterThan(ended);
    expect(responses).toHaveLength(ended + 1);
    responses[ended].end();
  }
});

it("yields to the event loop partway through a batch of pipelined requests, then serves the rest", async () => {
  // Each request takes 4 ms, and a time slice ends only when the test runs the deferred callbacks.
  let nowMs = 0;
  let served = 0;
  const deferred: (() => void)[] = [];
  const clock = {
    ...nodeClock,
    nowMs: () => nowMs,
    defer: (run: () => void) => void deferred.push(run),
  };
  const { client, metrics } = await connectTo(clock, (_request, response) => {
    nowMs += 4;
    served += 1;
    response.end();
  });

  client.send(Buffer.from("GET / HTTP/1.1\r\nhost: n\r\n\r\n".repeat(20)));
  await expect.poll(() => served === 20 || metrics.requestWaits === 1).toBe(true);
  expect(served).toBe(3);
  const servedAfterNextSlice = (): number => {
    for (const run of deferred.splice(0)) run();
    return served;
  };
  await expect.poll(servedAfterNextSlice, { interval: 1 }).toBe(20);
});
