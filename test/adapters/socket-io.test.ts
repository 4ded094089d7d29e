// @group interop
import { createServer } from "node:http";
import * as fc from "fast-check";
import { Server } from "socket.io";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { createAdapter, type SocketAdapterOptions } from "../../src/adapters/socket.io/index.ts";
import { decodeMessage, encodeMessage } from "../../src/adapters/socket.io/message-codec.ts";
import { MessageParts } from "../../src/adapters/socket.io/message-parts.ts";
import { EngineError } from "../../src/base/errors.ts";
import { ChannelPort } from "../../src/client/api/channels/channel-port.ts";
import { channel } from "../../src/coordination/index.ts";
import { EmbeddedEngine } from "../../src/index.ts";
import { collectWarnings } from "./differential.ts";
import { testEngine } from "./test-engine.ts";

const { client, newPrefix } = await testEngine();
const mib = 1024 * 1024;
const eventually = (check: () => unknown) => vi.waitFor(check, { interval: 2, timeout: 20_000 });
const next = (emitter, event: string) => new Promise((resolve) => emitter.once(event, resolve));

function serverOf(options: SocketAdapterOptions, given = client) {
  const adapter = createAdapter(given, options);
  const io = new Server(createServer(), { adapter, transports: ["polling"] });
  onTestFinished(() => io.close());
  return io;
}

/** Resolves once each of the namespaces knows the others. */
function acquainted(...namespaces): Promise<unknown> {
  return eventually(async () => {
    for (const { adapter } of namespaces)
      expect(await adapter.serverCount()).toBe(namespaces.length);
  });
}

async function twoServers(options: SocketAdapterOptions = {}) {
  const prefix = newPrefix();
  const [one, two] = [serverOf({ prefix, ...options }), serverOf({ prefix, ...options })];
  await acquainted(one.sockets, two.sockets);
  return { prefix, one, two };
}

describe("createAdapter", () => {
  it("carries a request and its response, which may be larger than a channel's limit", async () => {
    const { one, two } = await twoServers();
    two.on("double", (bytes, respond) => respond({ twice: [bytes, bytes] }));
    const bytes = Buffer.alloc(mib, "abc");
    const [{ twice }] = await one.serverSideEmitWithAck("double", bytes);
    expect(twice.map((copy) => bytes.equals(copy))).toEqual([true, true]);
  });

  it("keeps namespaces apart whose names are too long for a channel", async () => {
    const { one, two } = await twoServers();
    const [first, second] = ["a", "b"].map((end) => `/\ud800${"ä".repeat(2_000)}${end}`);
    const stranger = one.of(second!);
    await stranger.adapter.init();
    await acquainted(one.of(first!), two.of(first!));
    expect(await stranger.adapter.serverCount()).toBe(1);
  });

  it("tells the others when it closes, and ends its subscription", async () => {
    const { prefix, one, two } = await twoServers({ heartbeatTimeout: 3_600_000 });
    await two.close();
    await acquainted(one.sockets);
    await one.close();
    expect(await channel(client, `${prefix}/`).publish(0)).toBe(0);
  });

  it("closes in silence with its engine", async () => {
    const warnings = collectWarnings();
    const engine = await EmbeddedEngine.startInMemory();
    const { adapter } = serverOf({}, engine.client()).sockets;
    const close = vi.spyOn(adapter, "close");
    await adapter.init();
    await engine.close();
    expect([close.mock.calls.length, warnings]).toEqual([1, []]);
  });

  it("reports what it cannot send or read, and goes on", async () => {
    const errors: Error[] = [];
    const { prefix, one, two } = await twoServers({ onError: (error) => errors.push(error) });
    one.emit("large", Buffer.alloc(8 * mib));
    await channel(client, `${prefix}/`).publish("a stranger");
    one.serverSideEmit("small", 7);
    expect(await next(two, "small")).toBe(7);
    expect(errors.map(({ message }) => message).sort()).toEqual([
      expect.stringContaining("the limit is 8388608"),
      ...Array(2).fill(expect.stringContaining("its own prefix")),
    ]);
  });

  it("warns once while it cannot subscribe, tries again, and then reports the gap", async () => {
    const warnings = collectWarnings();
    await using engine = await EmbeddedEngine.startInMemory();
    const own = engine.client();
    const tooOld = new EngineError("VERSION_MISMATCH", "the host is too old");
    const open = vi.spyOn(ChannelPort.prototype, "open").mockRejectedValue(tooOld);
    onTestFinished(() => open.mockRestore());
    const onMissed = vi.fn();
    const late = serverOf({ onMissed, heartbeatInterval: 1 }, own);
    await eventually(() => expect(open.mock.calls.length).toBeGreaterThan(6));
    open.mockRestore();
    await acquainted(late.sockets, serverOf({}, own).sockets);
    await eventually(() => expect(onMissed).toHaveBeenCalled());
    expect(onMissed.mock.calls).toEqual([["/"]]);
    expect(warnings).toEqual([expect.stringContaining("the host is too old")]);
  });

  it("refuses connection state recovery", () => {
    const options = { adapter: createAdapter(client), connectionStateRecovery: {} };
    expect(() => new Server(options)).toThrow("connectionStateRecovery needs stored messages");
  });
});

describe("a message", () => {
  const again = (message: object) => decodeMessage(encodeMessage(message));

  it("keeps its JSON and binary values, whatever its strings look like", async () => {
    const text = fc.constantFrom("\0", "\x000,1", "\0\0", "\\u0000", "\ud800", "");
    const bytes = fc.uint8Array().map((array) => Buffer.from(array));
    const values = [text, bytes, fc.nat(), fc.constant(null)];
    await fc.assert(
      fc.property(fc.object({ key: text, values }), (message) => {
        expect(again(message)).toEqual(message);
      }),
    );
  });

  it("changes other values as Socket.IO does on the way to a browser", () => {
    const view = new Uint16Array([1, 0x0202, 3]).subarray(1, 2);
    const own = { toJSON: () => ({ bytes: Buffer.of(4) }) };
    expect(again([new Date(0), view, Uint8Array.of(5).buffer, own, undefined])).toEqual([
      "1970-01-01T00:00:00.000Z",
      Buffer.of(2, 2),
      Buffer.of(5),
      { bytes: Buffer.of(4) },
      null,
    ]);
  });

  it("is joined from its sender's parts, and dropped if one is missing", () => {
    const [a, b, receiver] = ["a", "b", "c"].map((id) => new MessageParts(id.repeat(16)));
    const [a1, a2, a3] = a!.split(Buffer.alloc(2 * mib));
    const [b1, b2] = b!.split(Buffer.alloc(mib));
    const sizes = (...parts) => parts.flatMap((part) => receiver!.join(part)?.length ?? []);
    expect(sizes(a1, b1, a2, b2, a3)).toEqual([mib, 2 * mib]);
    expect(sizes(a1, a3, a3, a2, a3, b1)).toEqual([]);
    receiver!.forget();
    expect(sizes(b2)).toEqual([]);
  });
});
