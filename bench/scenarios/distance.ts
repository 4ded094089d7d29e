import { once } from "node:events";
import { connect as connectSocket, createServer } from "node:net";
import { join } from "node:path";
import { freeAddresses } from "@d-engine/harness";
import { connect } from "d-engine/client";
import { delayProxy } from "../distance/delay-proxy.js";
import type { Figures, Measurement } from "../judge/figures.js";
import { nodeProcess } from "../snapshot/node-requests.js";
import type { Scenario } from "./scenario.js";

const TCP = "TCP";
/** Key and value together fit in 1 MiB. */
const valueBytes = 1024 * 1024 - 1024;
const roundTripsMs = [0, 20, 100];
const concurrencies = [1, 8];

/** Sends or fetches one value, and resolves when the transfer completes. */
type Transfer = () => Promise<unknown>;

/** Transfers large values between a client and a node over a high-latency link. */
export const distance: Scenario = {
  title: "1 MiB values over high-latency links",
  beside: "the same bytes over plain TCP, with a one-byte response",
  run: async ({ folder, repetitions, progress }) => {
    const [listen = ""] = await freeAddresses(1);
    const node = nodeProcess("node");
    await using sink = await tcpSink();
    await using toSink = await delayProxy(sink.address);
    await using toNode = await delayProxy(listen);
    try {
      // Advertise the proxy, because clients switch to the advertised address.
      const setup = { dataDir: join(folder, "node"), nodeId: 1, listen, advertise: toNode.address };
      await node.ask({ kind: "start", setup });
      await using client = await connect([toNode.address], { timeoutMs: 60_000 });
      const value = new Uint8Array(valueBytes);
      const raw = await tcpTransfer(toSink.address, value);
      const transfers: [string, Transfer][] = [
        ["put", () => client.put("large", value)],
        ["get", () => client.get("large")],
      ];
      const measurements: Measurement[] = [];
      for (const roundTripMs of roundTripsMs) {
        progress(`round trip of ${roundTripMs} ms`);
        for (const way of [toSink, toNode]) way.roundTripMs = roundTripMs;
        for (const count of concurrencies) {
          for (const [name, transfer] of transfers) {
            const what = `${name}, ${count} at once, ${roundTripMs} ms`;
            const compared = new Map([
              [TCP, raw],
              ["client", transfer],
            ]);
            measurements.push(...(await measure(what, compared, count, repetitions)));
          }
        }
      }
      return { references: [TCP], measurements };
    } finally {
      node.kill();
    }
  },
};

/** Measures the subjects alternately, after one warm-up round. */
async function measure(
  what: string,
  transfers: ReadonlyMap<string, Transfer>,
  count: number,
  repetitions: number,
): Promise<Measurement[]> {
  const figures = new Map<string, Figures[]>([...transfers.keys()].map((name) => [name, []]));
  for (let repetition = 0; repetition <= repetitions; repetition++) {
    for (const [subject, transfer] of transfers) {
      const sinceMs = performance.now();
      await Promise.all(Array.from({ length: count }, transfer));
      if (repetition > 0) figures.get(subject)?.push({ ms: performance.now() - sinceMs });
    }
  }
  return [...figures].map(([subject, measured]) => ({ what, subject, repetitions: measured }));
}

/** Starts a TCP server that acknowledges each value with one byte. */
async function tcpSink(): Promise<{ readonly address: string } & AsyncDisposable> {
  const server = createServer({ noDelay: true }, (socket) => {
    let bytes = 0;
    socket
      .on("error", () => undefined)
      .on("data", (part) => {
        bytes += part.length;
        for (; bytes >= valueBytes; bytes -= valueBytes) socket.write(".");
      });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const bound = server.address();
  if (bound === null || typeof bound === "string")
    throw new Error("the sink did not get a TCP port");
  return {
    address: `127.0.0.1:${bound.port}`,
    async [Symbol.asyncDispose]() {
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

async function tcpTransfer(address: string, value: Uint8Array): Promise<Transfer> {
  const [host = "", port] = address.split(":");
  const socket = connectSocket({ host, port: Number(port), noDelay: true });
  await once(socket, "connect");
  const waiting: (() => void)[] = [];
  socket
    .on("error", () => undefined)
    .on("data", (answers) => {
      for (const _ of answers) waiting.shift()?.();
    });
  return () =>
    new Promise<void>((resolve) => {
      waiting.push(resolve);
      socket.write(value);
    });
}
