// @group processes
import { randomBytes } from "node:crypto";
import { describe, expect, it, onTestFinished } from "vitest";
import type { EngineConfig } from "../../src/host/embedded-engine.ts";
import { freePort } from "../../tools/harness/index.ts";
import { RawSocket } from "../server/raw-socket.ts";
import { engineIn, temporaryDirectory } from "./engine-in.ts";
import { Caller, GRPC, LOCAL_SOCKET, OPERATORS_PORT, TRANSPORTS } from "./transports.ts";

const KiB = 1024;
const MiB = 1024 * KiB;
const small = Buffer.from("v");
const limit = (setting: string): string => `limits_reached_total{limit="${setting}"`;

describe.each(TRANSPORTS)("a node serving $name", (transport) => {
  const isMultiplexed = transport.version === "HTTP/2";

  async function start(limits: Partial<EngineConfig>) {
    const dataDir = temporaryDirectory();
    const ports = {
      listen: `127.0.0.1:${await freePort()}`,
      adminListen: `127.0.0.1:${await freePort()}`,
    };
    const engine = await engineIn(dataDir, { ...ports, etcd: true, console: "full", ...limits });
    await engine.waitReady();
    const address = transport.address(engine, dataDir);
    const store = engine.client();
    const open = (): Promise<Caller> => Caller.open(address, transport.version);
    const isStored = async (key: string): Promise<boolean> => (await store.get(key)) !== undefined;
    return {
      ...{ address, store, open, isStored },
      /** Checks that the node serves a put on a new connection, or on `caller`. */
      servesPut: async (caller?: Caller): Promise<void> => {
        const key = randomBytes(4).toString("hex");
        (caller ?? (await open())).send(transport.put(key, small));
        await expect.poll(() => isStored(key), { interval: 10 }).toBe(true);
      },
      metric: async (start: string): Promise<number> => {
        const text = await (await fetch(`http://${engine.adminAddress}/metrics`)).text();
        const line = text.split("\n").find((one) => one.startsWith(`d_engine_${start}`));
        return Number(line?.split(" ").at(-1));
      },
    };
  }

  it("closes connections beyond the maximum", async () => {
    const node = await start({
      connectionsMax: 2,
      connectionsPerAddressMax: 2,
      adminConnectionsMax: 2,
      adminConnectionsPerAddressMax: 2,
    });
    const callers = [await node.open(), await node.open()];
    await (await node.open()).raw.closed;
    for (const caller of callers) await node.servesPut(caller);
  });

  it("closes a silent connection after handshakeTimeoutMs", async () => {
    const node = await start({ handshakeTimeoutMs: 300 });
    const silent = await RawSocket.open(node.address);
    onTestFinished(() => silent.close());
    await silent.closed;
    expect(await node.metric(limit("handshake_timeout_ms"))).toBeGreaterThan(0);
  });

  it("closes an idle connection after connectionIdleMs", async () => {
    const node = await start({ connectionIdleMs: 200 });
    const caller = await node.open();
    await node.servesPut(caller);
    await expect.poll(() => caller.raw.socket.destroyed, { timeout: 4_000 }).toBe(true);
  });

  it("rejects headers beyond headerBytesMax", async () => {
    const node = await start({ headerBytesMax: 4 * KiB });
    const caller = await node.open();
    caller.send(transport.put("k", small), { padding: "x".repeat(5 * KiB) });
    await expect.poll(() => caller.text).toMatch(/headerBytesMax|header_bytes_max|^HTTP\/1.1 431/);
    await node.servesPut();
    expect(await node.isStored("k")).toBe(false);
  });

  it("rejects a request beyond requestBytesMax", async () => {
    const node = await start({ requestBytesMax: 128 * KiB, valueBytesMax: 16 * KiB });
    const caller = await node.open();
    caller.send(transport.put("k", Buffer.alloc(128 * KiB)));
    await expect.poll(() => caller.text).toMatch(/larger than.* 131072/);
    await node.servesPut(caller);
  });

  it("ends an unfinished request after slowRequestMs without executing it", async () => {
    const node = await start({ slowRequestMs: 300 });
    (await node.open()).begin(transport.put("k", small));
    await expect.poll(() => node.metric(limit("slow_request_ms"))).toBe(1);
    await node.servesPut();
    expect(await node.isStored("k")).toBe(false);
  });

  it("limits concurrent calls per connection to callsPerConnectionMax", async () => {
    const node = await start({ callsPerConnectionMax: 4 });
    const caller = await node.open();
    const keys = [..."abcdefghij"];
    if (isMultiplexed) {
      for (const key of keys) caller.begin(transport.put(key, small));
      await caller.raw.closed;
      expect(caller.text).toContain("more than 4 concurrent streams");
      return;
    }
    for (const key of keys) caller.send(transport.put(key, small));
    await expect.poll(() => caller.text.match(/HTTP\/1.1 200/g)).toHaveLength(keys.length);
    expect(await node.store.getMulti(keys)).not.toContain(undefined);
  });

  it("limits unread responses and drops them after slowReaderMs", async () => {
    const node = await start({ unsentBytesMax: 16 * MiB, slowReaderMs: 300 });
    await node.store.put("large", Buffer.alloc(MiB, 1));
    const caller = await node.open();
    caller.raw.socket.pause();
    // Far more data than the kernel can buffer.
    for (let count = 0; count < 50; count++) caller.send(transport.read("large"));
    caller.send(transport.put("last", small));
    await expect.poll(() => node.metric(limit("slow_reader_ms"))).toBeGreaterThan(0);
    // HTTP/2 fails the calls whose responses do not fit. HTTP/1.1 does not start them.
    if (isMultiplexed) expect(await node.metric(limit("unsent_bytes_max"))).toBeGreaterThan(0);
    else expect(await node.isStored("last")).toBe(false);
    // The ends of interleaved responses may be in the socket's write queue, which only a close can drop.
    // The rest of those is in the kernel's buffers, which hold a few MiB.
    await expect.poll(() => node.metric("answers_unread_bytes")).toBeLessThan(8 * MiB);
    caller.raw.socket.destroy();
    await expect.poll(() => node.metric("answers_unread_bytes")).toBe(0);
    await node.servesPut();
  });

  // The console has lower limits of its own: it caps requests at 512 KiB and truncates values.
  describe.skipIf(transport === OPERATORS_PORT)("with large messages", () => {
    it("rejects a response beyond answerBytesMax", async () => {
      const node = await start({ answerBytesMax: 16 * KiB });
      await node.store.put("large", Buffer.alloc(32 * KiB, 1));
      const caller = await node.open();
      caller.send(transport.read("large"));
      await expect.poll(() => caller.text).toContain("16384");
    });

    it("limits the memory of unfinished requests across all connections", async () => {
      const node = await start({});
      // Fits in one HTTP/2 flow-control window, and stays about the same size when compressed or
      // base64-encoded.
      const request = transport.put("k", randomBytes(1.4 * MiB));
      for (let bytes = 0; bytes < 132 * MiB; bytes += request.body.length) {
        (await node.open()).begin(request);
      }
      await expect.poll(() => node.metric("requests_evicted_total")).toBeGreaterThan(0);
      expect(await node.metric("requests_unfinished_bytes")).toBeLessThanOrEqual(128 * MiB);
      await node.servesPut();
    });
  });
});

it("admits a local process when the main port has reached connectionsMax", async () => {
  const dataDir = temporaryDirectory();
  const listen = `127.0.0.1:${await freePort()}`;
  const engine = await engineIn(dataDir, {
    listen,
    connectionsMax: 1,
    connectionsPerAddressMax: 1,
  });
  await engine.waitReady();
  for (const [key, transport] of Object.entries({ remote: GRPC, local: LOCAL_SOCKET })) {
    const caller = await Caller.open(transport.address(engine, dataDir), transport.version);
    caller.send(transport.put(key, small));
    await expect.poll(() => engine.client().getString(key)).toBe("v");
  }
});
