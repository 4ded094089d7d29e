// @group processes
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { callStatusName } from "../../src/wire/rpc/call-status.ts";
import type { CallEnd } from "../../src/wire/rpc/call-types.ts";
import { Http2Calls } from "../../src/wire/rpc/client/http2-calls.ts";
import { outgoingConnectionErrors } from "../../src/wire/rpc/http2/connection-errors.ts";
import { FrameReader } from "../../src/wire/rpc/http2/frame-reader.ts";
import { HeaderList } from "../../src/wire/rpc/http2/header-list.ts";
import { HpackDecoder } from "../../src/wire/rpc/http2/hpack-decoder.ts";
import { FRAME, frame, grpcFrame, headerBlock, PREFACE } from "../server/raw-socket.ts";

const endHeaders = 4;
const lastHeaders = 5;

/** One connection to a scripted server. */
interface Peer {
  readonly socket: Socket;
  /** The path and messages received on each stream. */
  readonly asked: Map<number, string>;
  readonly types: number[];
}

let server: Server;
let peers: Peer[];
/** Called when a request is complete. */
let serve: (peer: Peer, stream: number) => void;
let settings: Buffer;
let calls: Http2Calls;

beforeEach(async () => {
  peers = [];
  settings = Buffer.alloc(0);
  serve = answer;
  server = createServer((socket) => {
    const peer: Peer = { socket, asked: new Map(), types: [] };
    peers.push(peer);
    const decoder = new HpackDecoder(
      65_536,
      (fields, isTooLarge) => new HeaderList(fields, isTooLarge),
    );
    const reader = new FrameReader((type, flags, stream, payload) => {
      peer.types.push(type);
      if (type === FRAME.HEADERS) peer.asked.set(stream, decoder.decode(payload).first(":path"));
      if (type === FRAME.DATA)
        peer.asked.set(stream, `${peer.asked.get(stream)}${payload.subarray(5)}`);
      if (type === FRAME.DATA && (flags & 1) === 1) serve(peer, stream);
    });
    let skip = PREFACE.length;
    socket.on("data", (chunk: Buffer) => {
      const from = Math.min(skip, chunk.length);
      skip -= from;
      reader.push(chunk.subarray(from));
    });
    socket.on("error", () => undefined);
    socket.write(
      Buffer.concat([frame(FRAME.SETTINGS, 0, 0, settings), frame(FRAME.SETTINGS, 1, 0)]),
    );
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  calls = new Http2Calls({
    authority: address,
    place: () => ({ address, tls: undefined }),
    answerBytesMax: 100,
    attemptMs: 5_000,
    attemptMaxMs: 5_000,
    keepaliveMs: 50,
    keepaliveTimeoutMs: 100,
  });
});

afterEach(async () => {
  calls.close();
  for (const { socket } of peers) socket.destroy();
  await new Promise((resolve) => server.close(resolve));
});

function answer({ socket, asked }: Peer, stream: number): void {
  const headers = headerBlock({ ":status": "200", "content-type": "application/grpc" });
  const text = Buffer.from(`answer to ${asked.get(stream)}`);
  socket.write(
    Buffer.concat([
      frame(FRAME.HEADERS, endHeaders, stream, headers),
      frame(FRAME.DATA, 0, stream, grpcFrame(text)),
      frame(FRAME.HEADERS, lastHeaders, stream, headerBlock({ "grpc-status": "0" })),
    ]),
  );
}

function ask(message: string, timeoutMs?: number): Promise<string> {
  return new Promise((resolve) => {
    calls.ask({ path: "/p", timeoutMs }, Buffer.from(message), (result) => resolve(told(result)));
  });
}

function told(result: Uint8Array | CallEnd): string {
  if (result instanceof Uint8Array) return Buffer.from(result).toString();
  return `${callStatusName(result.code)}: ${result.details}`;
}

const reset = (stream: number, code: number): Buffer =>
  frame(FRAME.RST_STREAM, 0, stream, Buffer.of(0, 0, 0, code));

describe("a call that the node has not processed", () => {
  it("is retried after REFUSED_STREAM", async () => {
    serve = (peer, stream) => {
      serve = answer;
      peer.socket.write(reset(stream, 7));
    };
    expect(await ask("a")).toBe("answer to /pa");
    expect(peers.map(({ asked }) => [...asked.keys()])).toEqual([[1, 3]]);
  });

  it("is retried on a new connection after GOAWAY", async () => {
    serve = (peer) => {
      serve = answer;
      // A last stream id of 0 means that no stream was processed.
      peer.socket.write(frame(FRAME.GOAWAY, 0, 0, Buffer.alloc(8)));
    };
    expect(await ask("a")).toBe("answer to /pa");
    expect(peers.map(({ asked }) => [...asked.keys()])).toEqual([[1], [1]]);
  });
});

describe("a bad response", () => {
  it("fails its call if it has an unknown encoding", async () => {
    serve = ({ socket }, stream) => {
      const headers = headerBlock({ ":status": "200", "grpc-encoding": "valueOf" });
      socket.write(frame(FRAME.HEADERS, endHeaders, stream, headers));
      socket.write(frame(FRAME.DATA, 0, stream, grpcFrame(Buffer.of(0), 1)));
    };
    expect(await ask("a")).toMatch(/^INTERNAL: grpc-encoding must be one of/);
  });

  it("closes the connection and is counted as an error if handling it throws", async () => {
    const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
    onTestFinished(() => warn.mockRestore());
    const before = outgoingConnectionErrors();
    const ended = await new Promise<CallEnd>((resolve) => {
      const received = (): never => {
        throw new TypeError("a bug");
      };
      const call = calls.open({ path: "/p" }, { received, ended: resolve });
      call.end();
    });
    expect(told(ended)).toBe("UNAVAILABLE: Connection dropped: internal error");
    expect(outgoingConnectionErrors()).toBe(before + 1);
    expect(warn).toHaveBeenCalledOnce();
    expect(await ask("a")).toBe("answer to /pa");
    expect(peers).toHaveLength(2);
  });
});

describe("a call that the node may already have processed", () => {
  it.each([
    { name: "canceled", code: 8, end: "CANCELLED: the call was canceled by the node" },
    { name: "reset with ENHANCE_YOUR_CALM", code: 11, end: /^RESOURCE_EXHAUSTED: / },
    {
      name: "reset with INTERNAL_ERROR",
      code: 2,
      end: "INTERNAL: Received RST_STREAM with code 2",
    },
  ])("is not retried when $name", async ({ code, end }) => {
    serve = (peer, stream) => void peer.socket.write(reset(stream, code));
    expect(await ask("a")).toEqual(expect.stringMatching(end));
    expect(peers.map(({ asked }) => asked.size)).toEqual([1]);
  });

  it("is not retried after a disconnect, although the next call reconnects", async () => {
    serve = (peer) => {
      serve = answer;
      peer.socket.destroy();
    };
    expect(await ask("a")).toBe("UNAVAILABLE: Connection dropped");
    expect(await ask("b")).toBe("answer to /pb");
    expect(peers.map(({ asked }) => [...asked.values()])).toEqual([["/pa"], ["/pb"]]);
  });

  it("fails at its deadline and resets the stream", async () => {
    serve = () => undefined;
    expect(await ask("a", 50)).toBe("DEADLINE_EXCEEDED: Deadline exceeded");
    await expect.poll(() => peers[0]?.types.at(-1)).toBe(FRAME.RST_STREAM);
  });

  it("fails if the node does not respond to a keepalive ping", async () => {
    serve = () => undefined;
    expect(await ask("a")).toBe("UNAVAILABLE: Connection dropped");
    expect(peers[0]?.types).toContain(FRAME.PING);
  });

  it("fails if the response is too large", async () => {
    expect(await ask("a".repeat(90))).toBe(
      "RESOURCE_EXHAUSTED: Received message larger than max (102 vs 100)",
    );
  });
});

it("queues calls beyond SETTINGS_MAX_CONCURRENT_STREAMS", async () => {
  settings = Buffer.concat([Buffer.of(0, 3), Buffer.of(0, 0, 0, 1)]);
  const waiting: (() => void)[] = [];
  serve = (peer, stream) => waiting.push(() => answer(peer, stream));
  const answers = Promise.all([ask("a"), ask("b")]);
  await expect.poll(() => waiting.length).toBe(1);
  expect(peers[0]?.asked.size).toBe(1);
  waiting[0]?.();
  await expect.poll(() => waiting.length).toBe(2);
  waiting[1]?.();
  expect(await answers).toEqual(["answer to /pa", "answer to /pb"]);
});

it("reports the HTTP status of a non-gRPC response", async () => {
  serve = ({ socket }, stream) => {
    const headers = headerBlock({ ":status": "502", "content-type": "text/html" });
    socket.write(frame(FRAME.HEADERS, endHeaders, stream, headers));
    socket.write(frame(FRAME.DATA, 1, stream, Buffer.from("<html>")));
  };
  expect(await ask("a")).toBe("UNAVAILABLE: Received HTTP status code 502");
});

it("delivers messages sent before connecting in order, followed by the half-close", async () => {
  const received: string[] = [];
  const ended = new Promise<CallEnd>((resolve) => {
    const call = calls.open(
      { path: "/s" },
      {
        received: (message) => void received.push(Buffer.from(message).toString()),
        ended: resolve,
      },
    );
    call.pause();
    for (const text of ["1", "2", "3"]) call.send(Buffer.from(text));
    call.end();
    setImmediate(() => call.resume());
  });
  expect((await ended).code).toBe(0);
  expect(received).toEqual(["answer to /s123"]);
});

it("reports the cause when the connection is refused", async () => {
  server.close();
  expect(await ask("a")).toMatch(
    /^UNAVAILABLE: No connection established. Last error: connect ECONNREFUSED/,
  );
});
