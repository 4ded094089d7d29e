// @group processes
import dns from "node:dns";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { rootCertificates } from "node:tls";
import { Server, ServerCredentials } from "@grpc/grpc-js";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { type ClientTls, tlsSourceOf } from "../../src/wire/rpc/client/client-tls.ts";
import { Http2Channel } from "../../src/wire/rpc/client/http2-channel.ts";
import { Authority, hasOpenssl } from "../server/certificates.ts";
import { startTestServer } from "../server/test-server.ts";

const answerBytesMax = 1024;

async function listening(
  credentials: ServerCredentials,
): Promise<{ readonly server: Server; readonly address: string }> {
  const server = new Server();
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync("127.0.0.1:0", credentials, (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  return { server, address: `127.0.0.1:${port}` };
}

describe("Http2Channel", () => {
  describe.skipIf(!hasOpenssl)("a channel over TLS (needs openssl)", () => {
    let directory: string;
    let authority: Authority;
    let other: Authority;
    let secure: Awaited<ReturnType<typeof listening>>;
    beforeAll(async () => {
      directory = mkdtempSync(join(tmpdir(), "channel-"));
      authority = new Authority(directory);
      other = new Authority(directory, "other-ca");
      const { cert, key } = authority.issue("node", "IP:127.0.0.1");
      const pair = { cert_chain: cert, private_key: key };
      secure = await listening(ServerCredentials.createSsl(null, [pair], false));
    });
    afterAll(() => {
      secure.server.forceShutdown();
      rmSync(directory, { recursive: true });
    });

    it("uses the latest valid TLS settings for each new connection", async () => {
      let given: ClientTls = { ca: other.ca };
      const tls = tlsSourceOf(() => given);
      const channel = new Http2Channel(secure.address, { answerBytesMax, tls });
      try {
        expect(await channel.becomesUp(2_000)).toBe(false);
        expect(await channel.noConnection()).toContain("(--ca)");
        given = { ca: "no certificate", cert: "neither" };
        expect(await channel.becomesUp(2_000)).toBe(false);
        expect(await channel.noConnection()).toContain(
          "the new TLS settings cannot be used either: tls.cert and tls.key",
        );
        given = { ca: authority.ca };
        expect(await channel.becomesUp(2_000)).toBe(true);
        given = { ca: other.ca };
        expect(await channel.becomesUp(2_000)).toBe(true); // the existing connection stays up
      } finally {
        channel.close();
      }
    });

    it("reports that the node does not seem to use TLS, and is safe to call after close", async () => {
      const plain = await listening(ServerCredentials.createInsecure());
      const tls = tlsSourceOf({ ca: authority.ca });
      const channel = new Http2Channel(plain.address, { answerBytesMax, tls });
      try {
        expect(await channel.becomesUp(2_000)).toBe(false);
        expect(await channel.noConnection()).toMatch(
          /over TLS: wrong version number; does the node use TLS\?$/,
        );
        channel.close();
        expect(await channel.noConnection()).toContain("no connection: the client is closed");
        channel.renew();
        expect(channel.isUp).toBe(false);
      } finally {
        channel.close();
        plain.server.forceShutdown();
      }
    });
  });

  describe("tlsSourceOf", () => {
    it.each([
      { tls: { cert: "a" }, told: "tls.cert and tls.key must be set together" },
      { tls: { minVersion: "1.1" as "1.2" }, told: 'must be "1.2" or "1.3"' },
      { tls: { ca: "x", rootCerts: "x" } as ClientTls, told: "tls.rootCerts is not an option" },
      { tls: { cert: "a", key: "b" }, told: "cannot load tls.cert as PEM" },
      { tls: "yes" as unknown as boolean, told: "must be true, false" },
    ])("rejects invalid settings: $told", ({ tls, told }) => {
      expect(() => tlsSourceOf(tls)).toThrow(told);
      if (typeof tls === "object") expect(() => tlsSourceOf(() => tls)).toThrow(told);
    });

    it("takes the bytes of a UTF-16 file", () => {
      const ca = Buffer.from(`\ufeff${rootCertificates[0]}`, "utf16le");
      expect(tlsSourceOf({ ca })?.current().caIsNotPem).toBe(false);
    });

    it("rejects a function that throws or returns a non-object, without leaking secrets", () => {
      const secret = "-----BEGIN PRIVATE KEY-----";
      const broken = (): ClientTls => JSON.parse(secret);
      const late = (async () => Promise.reject(new Error(secret))) as unknown as () => ClientTls;
      for (const tls of [broken, late, (() => secret) as unknown as () => ClientTls]) {
        const refused = expect.objectContaining({
          code: "INVALID_REQUEST",
          message: expect.not.stringContaining("BEGIN"),
        });
        expect(() => tlsSourceOf(tls)).toThrow(refused);
      }
    });

    it("returns undefined for plaintext and a stable context for fixed settings", () => {
      expect(tlsSourceOf(undefined)).toBeUndefined();
      expect(tlsSourceOf(false)).toBeUndefined();
      const source = tlsSourceOf(true);
      expect(source?.current()).toBe(source?.current());
    });
  });

  describe("the message size limit", () => {
    const path = "/d_engine.client.RaftClientService/HandleClientRead";
    const readK = Buffer.from("12016b", "hex");

    it("applies to unary responses but not to streamed messages", async () => {
      await using test = await startTestServer();
      test.shared.data.set("k", Buffer.alloc(200_000));
      const channel = new Http2Channel(test.server.address, { answerBytesMax: 100_000 });
      try {
        const answer = await new Promise((resolve) => channel.ask({ path }, readK, resolve));
        expect(answer).toMatchObject({ code: 8, details: expect.stringMatching(/vs 100000\)$/) });
        const message = await new Promise<Uint8Array>((received) => {
          const call = channel.open({ path }, { received, ended: () => undefined });
          call.send(readK);
          call.end();
        });
        expect(message.length).toBeGreaterThan(200_000);
      } finally {
        channel.close();
      }
    });
  });

  describe("a channel to a node that has moved", () => {
    it("repeats the DNS lookup immediately if the old address refuses the connection", async () => {
      const { server, address } = await listening(ServerCredentials.createInsecure());
      const found = [{ address: "::1", family: 6 }];
      vi.spyOn(dns.promises, "lookup").mockImplementation((async () => [...found]) as never);
      const channel = new Http2Channel(address.replace("127.0.0.1", "node-1.test"), {
        answerBytesMax,
      });
      try {
        expect(await channel.becomesUp(2_000)).toBe(false);
        found[0] = { address: "127.0.0.1", family: 4 };
        await expect.poll(() => channel.becomesUp(500), { timeout: 5_000 }).toBe(true);
      } finally {
        vi.restoreAllMocks();
        channel.close();
        server.forceShutdown();
      }
    });

    it("starts a new attempt if the first one hangs", async () => {
      const { server, address } = await listening(ServerCredentials.createInsecure());
      let attempts = 0;
      const way = createServer((near) => {
        near.on("error", () => undefined);
        attempts += 1;
        if (attempts === 1) return;
        const far = connect(Number(address.split(":")[1]), "127.0.0.1");
        far.on("error", () => undefined);
        near.pipe(far).pipe(near);
      });
      await new Promise<void>((resolve) => way.listen(0, "127.0.0.1", resolve));
      const channel = new Http2Channel(`127.0.0.1:${(way.address() as AddressInfo).port}`, {
        answerBytesMax,
      });
      try {
        expect(await channel.becomesUp(10_000)).toBe(true);
        expect(attempts).toBe(2);
      } finally {
        channel.close();
        way.close();
        server.forceShutdown();
      }
    });
  });

  describe("a channel without a connection", () => {
    it.each([
      {
        name: "nothing is listening",
        listens: false,
        says: /refused; nothing is listening there$/,
      },
      {
        name: "the node is at its connection limit",
        listens: true,
        taken: (socket: Socket) => socket.destroy(),
        says: /accepted and closed immediately; .*connectionsMax/,
      },
      {
        name: "the node is busy",
        listens: true,
        says: /the handshake timed out; the node is busy$/,
      },
    ])("explains the failure when $name", async ({ listens, taken, says }) => {
      const server = createServer((socket) => {
        socket.on("error", () => undefined);
        taken?.(socket);
      });
      await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
      const bound = server.address();
      const port = typeof bound === "object" ? bound?.port : undefined;
      if (!listens) await new Promise((resolve) => server.close(resolve));
      const channel = new Http2Channel(`127.0.0.1:${port}`, { answerBytesMax });
      try {
        expect(await channel.becomesUp(300)).toBe(false);
        expect(await channel.noConnection()).toMatch(says);
      } finally {
        channel.close();
        server.close();
      }
    });

    it("counts the bytes received from the node, not the bytes sent to it", async () => {
      const { server, address } = await listening(ServerCredentials.createInsecure());
      const channel = new Http2Channel(address, { answerBytesMax });
      try {
        expect(channel.bytesReceived).toBeUndefined();
        expect(await channel.becomesUp(2_000)).toBe(true);
        const before = channel.bytesReceived ?? 0;
        expect(before).toBeGreaterThan(0);
        await new Promise((resolve) => channel.ask({ path: "/a/b" }, new Uint8Array(9), resolve));
        const answered = channel.bytesReceived ?? 0;
        expect(answered).toBeGreaterThan(before);
        expect(answered).toBeLessThan(before + 1_000);
      } finally {
        channel.close();
        server.forceShutdown();
      }
    });
  });
});
