// @group processes
import { once } from "node:events";
import { type AddressInfo, createServer, type Server } from "node:net";
import { setImmediate as turn } from "node:timers/promises";
import * as fc from "fast-check";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { FrameReader } from "../../src/wire/rpc/http2/frame-reader.ts";
import type { Http2Stream } from "../../src/wire/rpc/http2/http2-stream.ts";
import { ServerConnection } from "../../src/wire/rpc/server/server-connection.ts";
import {
  callHeaders,
  FRAME,
  frame,
  headerBlock,
  PREFACE,
  RawSocket,
} from "../server/raw-socket.ts";

const endHeaders = 4;
const endStream = 1;
const padded = 8;
const withPriority = 32;

interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly stream: number;
  readonly payload: Buffer;
}

let server: Server;
let connection: ServerConnection;
const streams: Http2Stream[] = [];
/** A transcript of each stream's data and how it ended. */
let received: Map<number, string>;
const sockets: RawSocket[] = [];
let streamsMax: number;
let onClosed: () => void;

beforeEach(async () => {
  received = new Map();
  streamsMax = 10;
  onClosed = () => undefined;
  server = createServer((socket) => {
    connection = new ServerConnection(socket, {
      streamsMax,
      headerBytesMax: 16_384,
      isOpenEnded: () => true,
      receivesMuch: () => undefined,
      lingering: () => 0,
      closed: () => onClosed(),
      onError: (error) => expect.unreachable(String(error)),
      onFlood: () => undefined,
      opened: (stream, headers) => {
        streams.push(stream);
        // Capture the map, because connections from earlier tests may close late.
        const told = received;
        const note = (text: string): void => {
          told.set(stream.id, (told.get(stream.id) ?? headers.path) + text);
        };
        return {
          received: (part, isLast) => {
            note(part.toString() + (isLast ? "." : ""));
            stream.read(part.length);
          },
          expired: () => note(" expired"),
          broken: () => note(" broken"),
        };
      },
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
});

afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.close();
  await new Promise((resolve) => server.close(resolve));
  streams.length = 0;
});

/** Opens a raw client that has sent its SETTINGS, and records the frames that it receives. */
async function client(
  settings: Buffer = Buffer.alloc(0),
): Promise<{ socket: RawSocket; frames: Frame[] }> {
  const socket = await RawSocket.open(`127.0.0.1:${(server.address() as AddressInfo).port}`);
  sockets.push(socket);
  const frames: Frame[] = [];
  const reader = new FrameReader((type, flags, stream, payload) => {
    frames.push({ type, flags, stream, payload });
  });
  socket.socket.on("data", (bytes: Buffer) => reader.push(bytes));
  socket.send(PREFACE, frame(FRAME.SETTINGS, 0, 0, settings), frame(FRAME.SETTINGS, 1, 0));
  return { socket, frames };
}

function number(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

/** Returns a message of `bytes` bytes including its gRPC prefix. */
const message = (bytes: number): Buffer => Buffer.alloc(bytes - 5);
const initialWindow = (bytes: number): Buffer => Buffer.concat([Buffer.of(0, 4), number(bytes)]);
const dataOf = (frames: readonly Frame[], stream?: number): readonly number[] =>
  frames
    .filter(({ type, stream: of }) => type === FRAME.DATA && (stream ?? of) === of)
    .map(({ payload }) => payload.length);

describe("requests", () => {
  it("are reassembled however their bytes are split into chunks", async () => {
    const block = callHeaders("/p");
    const conversation = Buffer.concat([
      PREFACE,
      frame(FRAME.SETTINGS, 0, 0),
      frame(FRAME.SETTINGS, 1, 0),
      frame(FRAME.HEADERS, endHeaders, 1, block),
      frame(FRAME.DATA, 0, 1, Buffer.from("ab")),
      // A field block split across three frames, with priority and padding.
      frame(
        FRAME.HEADERS,
        padded | withPriority,
        3,
        Buffer.concat([Buffer.of(2, 0, 0, 0, 0, 9), block.subarray(0, 9), Buffer.of(0, 0)]),
      ),
      frame(FRAME.CONTINUATION, 0, 3, block.subarray(9, 10)),
      frame(FRAME.CONTINUATION, endHeaders, 3, block.subarray(10)),
      // Unknown frame types are ignored.
      frame(99, 255, 0, Buffer.from("?")),
      frame(FRAME.DATA, padded, 1, Buffer.from("\u0003cd000")),
      frame(FRAME.DATA, endStream, 3, Buffer.from("x")),
      // Trailers end the request.
      frame(FRAME.HEADERS, endHeaders | endStream, 1, headerBlock({ trailer: "1" })),
    ]);
    const cuts = fc.uniqueArray(fc.integer({ min: 1, max: conversation.length - 1 }), {
      maxLength: 12,
    });
    await fc.assert(
      fc.property(cuts, async (at) => {
        received = new Map();
        const socket = await RawSocket.open(`127.0.0.1:${(server.address() as AddressInfo).port}`);
        let from = 0;
        for (const to of [...at.sort((a, b) => a - b), conversation.length]) {
          socket.send(conversation.subarray(from, to));
          from = to;
          await new Promise(setImmediate);
        }
        await expect
          .poll(() => [...received], { interval: 1 })
          .toEqual([
            [1, "/pabcd."],
            [3, "/px."],
          ]);
        socket.close();
        await expect.poll(() => received.get(3), { interval: 1 }).toBe("/px. broken");
      }),
      { numRuns: 60 },
    );
  });

  it("are reported when the client resets them, and their later frames are ignored", async () => {
    const { socket } = await client();
    socket.send(
      frame(FRAME.HEADERS, endHeaders, 1, callHeaders("/a")),
      frame(FRAME.RST_STREAM, 0, 1, number(8)),
      frame(FRAME.DATA, 0, 1, Buffer.from("late")),
      frame(FRAME.HEADERS, endHeaders | endStream, 3, callHeaders("/b")),
    );
    await expect.poll(() => received.get(3)).toBe("/b.");
    expect(received.get(1)).toBe("/a broken");
  });
});

it("closes the connection after too many rapid resets", async () => {
  const { socket, frames } = await client();
  for (let stream = 1; stream <= 2 * 1_100; stream += 2) {
    socket.send(
      frame(FRAME.HEADERS, endHeaders, stream, callHeaders("/r")),
      frame(FRAME.RST_STREAM, 0, stream, number(8)),
    );
  }
  await socket.closed;
  const goodbye = frames.find(({ type }) => type === FRAME.GOAWAY);
  expect(goodbye?.payload.subarray(8).toString()).toBe("too many rapid stream resets");
  expect(received.size).toBeGreaterThan(1_000);
  expect(received.size).toBeLessThan(1_100);
});

it("defers a PING acknowledgment only if the PING follows data", async () => {
  const { socket, frames } = await client();
  socket.send(frame(FRAME.HEADERS, endHeaders | endStream, 1, callHeaders("/w")));
  await expect.poll(() => streams.length).toBe(1);
  streams[0]?.send([message(7)]);
  await expect.poll(() => dataOf(frames)).toEqual([7]);
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const waitingAfterPing = async (): Promise<number> => {
    socket.send(frame(FRAME.PING, 0, 0, Buffer.alloc(8)));
    await once(connection.socket, "data");
    await turn();
    return connection.writer.waitingBytes;
  };
  expect(await waitingAfterPing()).toBe(17);
  expect(await waitingAfterPing()).toBe(0);
});

describe("responses", () => {
  it("respect their stream's flow-control window without blocking other streams", async () => {
    const { socket, frames } = await client(initialWindow(10));
    for (const stream of [1, 3]) {
      socket.send(frame(FRAME.HEADERS, endHeaders | endStream, stream, callHeaders("/w")));
    }
    await expect.poll(() => streams.length).toBe(2);
    streams[0]?.send([message(25)]);
    streams[0]?.end([["grpc-status", "0"]]);
    streams[1]?.send([message(7)]);
    streams[1]?.end([["grpc-status", "0"]]);
    await expect.poll(() => received.size && dataOf(frames, 3)).toEqual([7]);
    expect(dataOf(frames, 1)).toEqual([10]);
    socket.send(frame(FRAME.WINDOW_UPDATE, 0, 1, number(3)));
    await expect.poll(() => dataOf(frames, 1)).toEqual([10, 3]);
    // A larger initial window also applies to open streams.
    socket.send(frame(FRAME.SETTINGS, 0, 0, initialWindow(14)));
    await expect.poll(() => dataOf(frames, 1)).toEqual([10, 3, 4]);
    // So does a smaller one, which leaves the window at -2.
    socket.send(frame(FRAME.SETTINGS, 0, 0, initialWindow(12)));
    socket.send(
      frame(FRAME.WINDOW_UPDATE, 0, 1, number(2)),
      frame(FRAME.PING, 0, 0, Buffer.alloc(8)),
    );
    await expect.poll(() => frames.some(({ type }) => type === FRAME.PING)).toBe(true);
    expect(dataOf(frames, 1)).toEqual([10, 3, 4]);
    socket.send(frame(FRAME.WINDOW_UPDATE, 0, 1, number(100)));
    await expect.poll(() => dataOf(frames, 1)).toEqual([10, 3, 4, 8]);
    await expect
      .poll(() => frames.filter(({ flags, type }) => type === FRAME.HEADERS && flags === 5).length)
      .toBe(2);
  });

  it("respect the connection's flow-control window and share it round-robin", async () => {
    const { socket, frames } = await client(initialWindow(1_000_000));
    for (const stream of [1, 3]) {
      socket.send(frame(FRAME.HEADERS, endHeaders | endStream, stream, callHeaders("/w")));
    }
    await expect.poll(() => streams.length).toBe(2);
    for (const stream of streams) stream.send([message(50_000)]);
    await expect.poll(() => dataOf(frames).reduce((sum, bytes) => sum + bytes, 0)).toBe(65_535);
    // The first stream started alone, so check only the last frames.
    const order = frames.filter(({ type }) => type === FRAME.DATA).map(({ stream }) => stream);
    expect(order.slice(-2).sort()).toEqual([1, 3]);
    socket.send(frame(FRAME.WINDOW_UPDATE, 0, 0, number(100_000)));
    await expect.poll(() => dataOf(frames).reduce((sum, bytes) => sum + bytes, 0)).toBe(100_000);
    expect(Math.max(...dataOf(frames))).toBe(16_384);
  });

  it("are completed during a drain, while new streams are ignored", async () => {
    const { socket, frames } = await client();
    socket.send(frame(FRAME.HEADERS, endHeaders | endStream, 1, callHeaders("/old")));
    await expect.poll(() => streams.length).toBe(1);
    connection.drain();
    await expect
      .poll(() => frames.find(({ type }) => type === FRAME.GOAWAY)?.payload)
      .toEqual(Buffer.concat([number(1), number(0)]));
    socket.send(frame(FRAME.HEADERS, endHeaders | endStream, 3, callHeaders("/new")));
    socket.send(frame(FRAME.PING, 0, 0, Buffer.alloc(8)));
    await expect.poll(() => frames.some(({ type }) => type === FRAME.PING)).toBe(true);
    expect([...received]).toEqual([[1, "/old."]]);
    streams[0]?.end([["grpc-status", "0"]]);
    await socket.closed;
    expect(frames.at(-1)).toMatchObject({ type: FRAME.HEADERS, stream: 1, flags: 5 });
  });
});

describe("a closed connection with thousands of streams", () => {
  it("ends them over several event-loop iterations, and then reports that it has closed", async () => {
    streamsMax = 3_000;
    const { socket } = await client();
    const head = callHeaders("/a");
    const open = (_: unknown, at: number) => frame(FRAME.HEADERS, endHeaders, 2 * at + 1, head);
    socket.send(...Array.from({ length: streamsMax }, open));
    await expect.poll(() => streams.length).toBe(streamsMax);
    const atClose = new Promise((resolve) => (onClosed = () => resolve(received.size)));
    connection.socket.destroy();
    await once(connection.socket, "close");
    expect(received.size).toBe(1_024);
    expect(await atClose).toBe(streamsMax);
  });
});
