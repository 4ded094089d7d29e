// @group processes
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { EngineError } from "../../../src/base/errors.ts";
import { silentLogger } from "../../../src/base/ports/logger.ts";
import type {
  ClientTransport,
  TransportCallOptions,
} from "../../../src/client/protocol/client-transport.ts";
import type { LocalNode } from "../../../src/member/node/kv-node/local-node.ts";
import { FramePort } from "../../../src/member/server/local/frames/frame-port.ts";
import { FrameTransport } from "../../../src/member/server/local/frames/frame-transport.ts";
import { rehearseWrites } from "../../../src/member/server/local/rehearse-writes.ts";
import { nodePorts } from "../../../src/member/server/wire/node-ports.ts";
import { PORT_DEFAULTS } from "../../../src/member/server/wire/port-settings.ts";
import { thisPlatform } from "../../../src/platform/this-platform.ts";
import { nodeClock } from "../../../src/store/storage/node/node-clock.ts";
import {
  LOCAL_FRAME,
  LOCAL_PREFACE,
  LocalFrameWriter,
} from "../../../src/wire/codec/local-frames.ts";

type WriteRequestOptions = NonNullable<Parameters<LocalNode["write"]>[1]>;

interface HeldWrite {
  readonly options: WriteRequestOptions;
  readonly finish: () => void;
}

/** A node that holds writes that start with "hold". A get of "N" returns N bytes. */
function stubNode() {
  const written: string[] = [];
  const held: HeldWrite[] = [];
  const counts = { reads: 0 };
  const write = (command: Uint8Array, options: WriteRequestOptions) =>
    new Promise((resolve, reject) => {
      const text = Buffer.from(command).toString("latin1");
      const revision = written.push(text);
      const finish = () => resolve({ succeeded: true, existed: false, revision });
      const { signal } = options;
      signal?.addEventListener("abort", () => reject(signal.reason));
      if (text === "refuse") reject(new EngineError("RATE_LIMITED", "full", { retryAfterMs: 7 }));
      else if (text.startsWith("hold")) held.push({ options, finish });
      else finish();
    });
  const read = async ([key]: Uint8Array[]) => {
    counts.reads += 1;
    const size = Number(Buffer.from(key!).toString());
    return [Number.isNaN(size) ? undefined : Buffer.alloc(size, key)];
  };
  return { node: { write, read } as unknown as LocalNode, written, held, counts };
}

function inOrder(transport: FrameTransport, text: string, options: TransportCallOptions) {
  const request = { kind: "write", command: Buffer.from(text), keepsOrder: true } as const;
  return transport.call<"write">("", request, options);
}

async function hostAndGuest() {
  const folder = mkdtempSync(join(tmpdir(), "frames-"));
  const path = join(folder, "node");
  const stub = stubNode();
  const ports = nodePorts(PORT_DEFAULTS, silentLogger, nodeClock.nowMs);
  const onBug = (error: unknown) => expect.unreachable(String(error));
  const port = new FramePort({ node: stub.node, ports, onBug, onOther: (one) => one.destroy() });
  const host = { sockets: [] as Socket[], take: (socket: Socket) => port.take(socket) };
  const server = createServer((socket) => {
    host.sockets.push(socket);
    host.take(socket);
  });
  await once(server.listen(path), "listening");
  const grpc = {
    call: async () => ({ kind: "answered", result: "over gRPC" }),
    open: () => undefined,
    close: async () => undefined,
  } as unknown as ClientTransport;
  const time = { skippedMs: 0 };
  const clock = { ...nodeClock, nowMs: () => nodeClock.nowMs() + time.skippedMs };
  const endpoint = `unix:${path}`;
  const transport = new FrameTransport({ endpoint, placeOf: (same) => same, clock, grpc });
  onTestFinished(async () => {
    await transport.close();
    for (const socket of host.sockets) socket.destroy();
    await once(server.close(), "close");
    rmSync(folder, { recursive: true });
  });
  const long: TransportCallOptions = { timeoutMs: 60_000 };
  const write = (text: string, options = long, onOrdered?: () => void) => {
    const command = Buffer.from(text, "latin1");
    return transport.call<"write">(endpoint, { kind: "write", command, onOrdered }, options);
  };
  const get = (key: string) => {
    const request = { kind: "read", keys: [Buffer.from(key)], consistency: undefined } as const;
    return transport.call<"read">(endpoint, request, long);
  };
  /** Connects a guest that the test drives frame by frame. */
  const rawGuest = () => {
    const socket = thisPlatform().net.connect({ path });
    onTestFinished(() => void socket.destroy());
    socket.on("error", () => undefined).write(LOCAL_PREFACE);
    return { socket, writer: new LocalFrameWriter((bytes) => socket.write(bytes)) };
  };
  return { ...stub, port, ports, host, time, transport, write, get, rawGuest };
}

const answered = { kind: "answered" };
const failed = (kind: string) => ({ kind: "failed", failure: { kind } });
const soon = { interval: 2 };

it("rehearses a guest's first writes without an error", () => {
  expect(rehearseWrites).not.toThrow();
});

describe.skipIf(process.platform === "win32")("the frames of a guest (needs Unix)", () => {
  it("carry a burst of writes of any size in order", async () => {
    const { write, written } = await hostAndGuest();
    const sizeOf = (at: number) => (at % 500 === 0 ? 3_000_000 : (at * 7919) % 3_000);
    const texts = Array.from({ length: 6_000 }, (_, at) => `${at} `.padEnd(sizeOf(at), `${at}`));
    const answers = await Promise.all(texts.map((text) => write(text)));
    expect(texts.findIndex((text, at) => text !== written[at])).toBe(-1);
    expect(answers.at(-1)).toMatchObject({ result: { succeeded: true, revision: 6_000 } });
  });

  it("carry values of any size, and tell an empty value from a missing key", async () => {
    const { get } = await hostAndGuest();
    const sizes = Array.from({ length: 300 }, (_, at) => (at * 104_729) % 200_000);
    const answers = await Promise.all(sizes.map((size) => get(`${size}`)));
    const isRight = (size: number, at: number) => {
      const answer = answers[at]!;
      return answer.kind === "answered" && Buffer.alloc(size, `${size}`).equals(answer.result[0]!);
    };
    expect(sizes.every(isRight)).toBe(true);
    expect(await get("missing")).toEqual({ kind: "answered", result: [undefined] });
  });

  it("carry refusals, and refuse an oversized request alone", async () => {
    const { write } = await hostAndGuest();
    const huge = "x".repeat(PORT_DEFAULTS.requestBytesMax + 1);
    expect(await Promise.all([write("refuse"), write(huge), write("a")])).toMatchObject([
      { failure: { kind: "refused", code: "RATE_LIMITED", retryAfterMs: 7 } },
      { failure: { kind: "refused", code: "INVALID_REQUEST" } },
      answered,
    ]);
  });

  it("report that a write is ordered before its result, and let other calls pass it", async () => {
    const { write, held } = await hostAndGuest();
    const events: string[] = [];
    const release = write("hold", undefined, () => events.push("ordered"));
    void release.then(() => events.push("result"));
    await write("other");
    held[0]!.options.onOrdered!();
    await write("other");
    expect(events).toEqual(["ordered"]);
    held[0]!.finish();
    expect(await release).toMatchObject(answered);
  });

  it("cancel a write at the host when it times out, is aborted or loses its guest", async () => {
    const { write, held, transport } = await hostAndGuest();
    await write("first");
    const controller = new AbortController();
    const late = write("hold", { timeoutMs: 1 });
    const aborted = write("hold", { timeoutMs: 60_000, signal: controller.signal });
    const lost = write("hold");
    expect(await late).toMatchObject(failed("deadline"));
    controller.abort();
    expect(await aborted).toMatchObject(failed("aborted"));
    await write("after");
    expect(held.map(({ options }) => options.signal?.aborted)).toEqual([true, true, false]);
    await transport.close();
    expect(await lost).toMatchObject(failed("lost"));
    await expect.poll(() => held[2]!.options.signal?.aborted, soon).toBe(true);
  });

  it("lose only the calls that were sent when the host dies, and reach the next host", async () => {
    const { write, host, time } = await hostAndGuest();
    const sent = write("hold");
    await write("other");
    time.skippedMs += 3_000;
    const unsent = write("waits for the ping");
    host.sockets[0]!.destroy();
    expect(await Promise.all([sent, unsent])).toMatchObject([
      failed("lost"),
      failed("unreachable"),
    ]);
    expect(await write("again")).toMatchObject(answered);
  });

  it("send no write to a host that has been silent, until it responds", async () => {
    const { write, host, time, written } = await hostAndGuest();
    await write("first");
    host.sockets[0]!.pause();
    time.skippedMs += 3_000;
    expect(await write("refused", { timeoutMs: 5 })).toMatchObject(failed("unreachable"));
    host.sockets[0]!.resume();
    await write("second");
    expect(written).toEqual(["first", "second"]);
  });

  it("withhold the writes behind an unsent one that times out, if they keep order", async () => {
    const { transport, host } = await hostAndGuest();
    host.take = () => undefined;
    const writes = [10, 60_000].map((timeoutMs) => inOrder(transport, "late", { timeoutMs }));
    const unsent = { failure: { kind: "unreachable" } };
    expect(await Promise.all(writes)).toMatchObject([unsent, unsent]);
  });

  it("tell the node which writes keep order, and which timeouts may start over", async () => {
    const { transport, write, held } = await hostAndGuest();
    void inOrder(transport, "hold", { timeoutMs: 60_000, pausedUntilMs: () => 0 });
    void write("hold");
    await write("last");
    expect(held.map(({ options }) => options)).toMatchObject([
      { origin: expect.any(Object), isDefaultTimeout: true },
      { origin: undefined, isDefaultTimeout: false },
    ]);
  });

  it("let a closing host finish accepted calls and refuse all others", async () => {
    const { write, held, port, host, written } = await hostAndGuest();
    const accepted = write("hold");
    await write("other");
    const closed = port.close(60_000);
    expect(await write("new")).toMatchObject({ failure: { code: "CLUSTER_UNAVAILABLE" } });
    host.sockets[0]!.pause();
    const unread = write("unread");
    held[0]!.finish();
    expect(await Promise.all([accepted, unread])).toMatchObject([answered, failed("unreachable")]);
    await closed;
    expect(written).toEqual(["hold", "other"]);
  });

  it("are canceled by a host that cannot finish them in time", async () => {
    const { write, held, port } = await hostAndGuest();
    const stuck = write("hold");
    await write("other");
    await port.close(1);
    expect(held[0]!.options.signal?.aborted).toBe(true);
    expect(await stuck).toMatchObject(failed("lost"));
  });

  it("end by the deadline of a closing client", async () => {
    const { write, transport } = await hostAndGuest();
    const stuck = write("hold");
    await write("other");
    transport.endCallsBy(nodeClock.nowMs());
    expect(await stuck).toMatchObject(failed("deadline"));
  });

  it("are refused without effect if the host hangs up before its hello", async () => {
    const { write, host } = await hostAndGuest();
    const { take } = host;
    host.take = (socket) => socket.once("data", () => socket.destroy());
    expect(await write("a")).toMatchObject({ failure: { kind: "unreachable" } });
    host.take = take;
    expect(await write("c")).toMatchObject({ result: { revision: 1 } });
  });

  it("are not read from a guest that does not read its results", async () => {
    const { rawGuest, ports, counts, get, host } = await hostAndGuest();
    const { socket, writer } = rawGuest();
    for (let id = 1; id <= 20_000; id++)
      writer.add(LOCAL_FRAME.get, id, 60_000, 0, Buffer.from("2000"));
    writer.flush();
    await expect.poll(() => counts.reads > 0 && host.sockets[0]!.isPaused(), soon).toBe(true);
    for (let count = 0; count < 20; count++) expect(await get("1")).toMatchObject(answered);
    expect(ports.answers.bytes).toBeLessThan(9 * 2 ** 20);
    expect(counts.reads).toBeLessThan(10_000);
    socket.resume();
    await expect
      .poll(() => socket.bytesRead, { ...soon, timeout: 20_000 })
      .toBe(18 + 20_000 * 2_018);
  });

  it.each([
    { name: "an unknown kind", kind: 77, number: 1, bytes: 0 },
    { name: "an invalid timeout", kind: LOCAL_FRAME.get, number: Number.NaN, bytes: 1 },
    { name: "too many bytes", kind: LOCAL_FRAME.write, number: 1, bytes: 5 * 2 ** 20 },
  ])("close only the connection that sends $name", async ({ kind, number, bytes }) => {
    const { rawGuest, write, host } = await hostAndGuest();
    await write("before");
    const { socket, writer } = rawGuest();
    writer.add(kind, 1, number, 0, new Uint8Array(bytes));
    writer.flush();
    await new Promise((resolve) => socket.resume().on("close", resolve));
    expect(await write("after")).toMatchObject({ result: { revision: 2 } });
    expect(host.sockets).toHaveLength(2);
  });
});
