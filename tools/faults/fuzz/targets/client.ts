import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { gzipSync } from "node:zlib";
import { Http2Calls } from "../../../../src/wire/rpc/client/http2-calls.ts";
import { outgoingConnectionErrors } from "../../../../src/wire/rpc/http2/connection-errors.ts";
import { FRAME } from "../../../../src/wire/rpc/http2/frame-types.ts";
import { HeaderEncoder } from "../../../../src/wire/rpc/http2/header-encoder.ts";
import { END_HEADERS, END_STREAM, frame, grpcMessage } from "../frames.ts";
import type { FuzzTarget } from "../target.ts";

class CallFailed extends Error {}

let response: Uint8Array = new Uint8Array(0);
const server = createServer((socket) => {
  // The client resets a connection whose bytes it rejects.
  socket.on("error", () => socket.destroy());
  socket.write(frame(FRAME.settings, 0, 0, Buffer.alloc(0)));
  socket.on("data", (chunk) => {
    if (chunk.includes("request") && socket.writable) socket.end(response);
  });
});

function sample(encoding: string, message: Uint8Array): Buffer {
  const encoder = new HeaderEncoder(() => true);
  const headers = encoder.encode([
    [":status", "200"],
    ["grpc-encoding", encoding],
  ]);
  const isCompressed = encoding === "gzip";
  const body = grpcMessage(isCompressed ? gzipSync(message) : message, isCompressed);
  return Buffer.concat([
    frame(FRAME.windowUpdate, 0, 0, Buffer.of(0, 1, 0, 0)),
    frame(FRAME.headers, END_HEADERS, 1, headers),
    frame(FRAME.ping, 0, 0, Buffer.alloc(8)),
    frame(FRAME.data, 0, 1, body),
    frame(FRAME.headers, END_HEADERS | END_STREAM, 1, encoder.encode([["grpc-status", "0"]])),
  ]);
}

/** Fuzzes our client with server responses. The call must finish, and nothing may throw. */
export const clientTarget: FuzzTarget = {
  name: "framing/response",
  shortRun: 300,
  samples: (random) =>
    ["identity", "gzip", "valueOf"].map((encoding) => sample(encoding, random.bytes(20))),
  open: async () => {
    await once(server.listen(0, "127.0.0.1"), "listening");
  },
  close: async () => {
    await once(server.close(), "close");
  },
  isRefusal: (error) => error instanceof CallFailed,
  run: async (input) => {
    response = input;
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const calls = new Http2Calls({
      ...{ authority: address, place: () => ({ address, tls: undefined }), answerBytesMax: 65_536 },
      ...{ attemptMs: 5_000, attemptMaxMs: 5_000, keepaliveMs: 5_000, keepaliveTimeoutMs: 5_000 },
    });
    const errors = outgoingConnectionErrors();
    const result = await new Promise((resolve) => {
      calls.ask({ path: "/p", timeoutMs: 2_000 }, Buffer.from("request"), resolve);
    });
    calls.close();
    if (outgoingConnectionErrors() > errors) throw new Error("an exception closed the connection");
    if (!(result instanceof Uint8Array)) throw new CallFailed();
  },
};
