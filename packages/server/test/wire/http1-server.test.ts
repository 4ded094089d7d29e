import { once } from "node:events";
import { createServer } from "node:net";
import { silentLogger } from "@d-engine/core";
import { freePort } from "@d-engine/harness";
import { nodeClock } from "@d-engine/storage";
import { expect, it, onTestFinished } from "vitest";
import { Http1Server } from "../../src/wire/http1/http1-server.js";
import { nodePorts } from "../../src/wire/node-ports.js";
import { PORT_DEFAULTS } from "../../src/wire/port-settings.js";
import { RequestTurns } from "../../src/wire/request-turns.js";
import { RawSocket } from "../raw-socket.js";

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
  const { metrics, events } = nodePorts(PORT_DEFAULTS, silentLogger, clock.nowMs);
  const http = new Http1Server({
    ...{ ...PORT_DEFAULTS, metrics, events, turns: new RequestTurns(clock, metrics) },
    handle: (_request, response) => {
      nowMs += 4;
      served += 1;
      response.end();
    },
  });
  const port = await freePort();
  const server = createServer((socket) => http.serve(socket)).listen(port, "127.0.0.1");
  await once(server, "listening");
  const client = await RawSocket.open(`127.0.0.1:${port}`);
  onTestFinished(() => {
    client.close();
    http.destroy();
    server.close();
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
