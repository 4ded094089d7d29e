// @group processes
import { Server, ServerCredentials, type ServerDuplexStream, status } from "@grpc/grpc-js";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { CONNECT_DEFAULTS } from "../../src/client/connections/connect-options.ts";
import { grpcPorts } from "../../src/client/connections/default-ports.ts";
import { NodeConnections } from "../../src/client/connections/node-connections.ts";
import { create, kvService, toBinary } from "../../src/wire/proto/index.ts";
import { pathOf } from "../../src/wire/rpc/method-path.ts";

type Call = ServerDuplexStream<Buffer, Buffer>;

let node: Server;
let address: string;
let transport: NodeConnections;
/** The fake node's handler for the first message of a stream. */
let answer: (call: Call) => void;

beforeEach(async () => {
  node = new Server();
  const asIs = (bytes: Buffer): Buffer => bytes;
  const method = {
    requestSerialize: asIs,
    requestDeserialize: asIs,
    path: pathOf(kvService.KvService.method.watch),
    requestStream: true,
    responseStream: true,
    responseSerialize: asIs,
    responseDeserialize: asIs,
  };
  node.addService(
    { watch: method },
    { watch: (call: Call) => call.once("data", () => answer(call)) },
  );
  const port = await new Promise<number>((resolve, reject) =>
    node.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    ),
  );
  address = `127.0.0.1:${port}`;
  transport = new NodeConnections(CONNECT_DEFAULTS, grpcPorts(CONNECT_DEFAULTS));
});
afterEach(async () => {
  await transport.close();
  node.forceShutdown();
});

describe("a bidirectional stream", () => {
  it.each([
    {
      name: "the node ends it with an error status",
      end: (call: Call) => call.emit("error", { code: status.UNAVAILABLE, details: "closing" }),
    },
    { name: "the node ends it normally", end: (call: Call) => call.end() },
    { name: "its connection is lost", end: () => node.forceShutdown() },
  ])("delivers its messages and then fails when $name", async ({ end }) => {
    answer = (call) => {
      call.write(created(7), () => end(call));
    };
    const stream = transport.open<"watch">(address, { kind: "watch" }, { timeoutMs: 5_000 });
    stream.send({ kind: "cancel", id: 1 });
    expect(await stream.next()).toMatchObject({ kind: "received", message: { revision: 7 } });
    expect(await stream.next()).toMatchObject({ kind: "failed" });
  });
});

function created(revision: number): Buffer {
  const value = create(kvService.WatchCreatedSchema, { revision: BigInt(revision) });
  const message = create(kvService.WatchStreamResponseSchema, {
    id: 1n,
    response: { case: "created", value },
  });
  return Buffer.from(toBinary(kvService.WatchStreamResponseSchema, message));
}
