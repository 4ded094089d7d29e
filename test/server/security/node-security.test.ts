// @group processes
import { once } from "node:events";
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect, type TLSSocket } from "node:tls";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { received } from "../../../src/member/server/peers/testing/received-headers.ts";
import { NodeSecurity } from "../../../src/member/server/security/node-security.ts";
import { PeerSecret } from "../../../src/member/server/security/peer-secret.ts";
import {
  SECURITY_DEFAULTS,
  securityConflicts,
} from "../../../src/member/server/security/security-settings.ts";
import { readTlsFiles } from "../../../src/member/server/security/tls-files.ts";
import { resolveSettings } from "../../../src/member/server/settings/options.ts";
import { startNode } from "../../../src/member/server/start-node.ts";
import { KvStateMachine } from "../../../src/store/kv/kv-state-machine.ts";
import { parseHostPort } from "../../../src/wire/rpc/endpoints.ts";
import { Authority, hasOpenssl, type Issued } from "../certificates.ts";
import { startTestServer } from "../test-server.ts";

describe("PeerSecret", () => {
  const who = { nodeId: 2, instanceId: "ab".repeat(16) };
  const secret = new PeerSecret("0123456789abcdef");

  it("accepts a valid proof of the secret, and the proof does not contain the secret", () => {
    const shown = secret.sign({}, who);
    expect(secret.refuse(received(shown), who)).toBeUndefined();
    expect(JSON.stringify(shown)).not.toContain("0123456789abcdef");
  });

  it.each([
    { name: "a missing proof", shown: {}, told: "sent no proof" },
    {
      name: "a proof made with a different secret",
      shown: new PeerSecret("0123456789abcdeF").sign({}, who),
      told: "has a different cluster_secret",
    },
    {
      name: "another node's proof",
      shown: secret.sign({}, { ...who, nodeId: 3 }),
      told: "has a different cluster_secret",
    },
    {
      name: "another instance's proof",
      shown: secret.sign({}, { ...who, instanceId: "cd".repeat(16) }),
      told: "has a different cluster_secret",
    },
  ])("rejects $name", ({ shown, told }) => {
    expect(secret.refuse(received(shown), who)).toContain(told);
  });
});

describe("securityConflicts", () => {
  it.each([
    { change: { tlsCert: "a" }, told: "tlsCert and tlsKey must be set together" },
    { change: { tlsCa: "a" }, told: "tlsCa is set, but tlsCert is not" },
    {
      change: { tlsCert: "a", tlsKey: "b", tlsClientAuth: "require" as const },
      told: "needs tlsCert, tlsKey and tlsCa",
    },
    { change: { clusterSecret: "short" }, told: "shorter than 16 characters" },
  ])("reports the conflict $told", ({ change, told }) => {
    const conflicts = securityConflicts({ ...SECURITY_DEFAULTS, ...change });
    expect(conflicts.map(({ problem }) => problem)).toEqual([expect.stringContaining(told)]);
  });
});

describe.skipIf(!hasOpenssl)("a node's TLS certificate loader (needs openssl)", () => {
  let directory: string;
  let authority: Authority;
  let node: Issued;
  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), "tls-"));
    authority = new Authority(directory);
    node = authority.issue("node", "IP:127.0.0.1");
  });
  afterAll(() => rmSync(directory, { recursive: true }));

  const filesOf = ({ certFile, keyFile }: Issued) => ({
    ...SECURITY_DEFAULTS,
    tlsCert: certFile,
    tlsKey: keyFile,
    tlsCa: authority.caFile,
  });

  it("reports the file, problem and fix for unusable TLS files", async () => {
    const day = 24 * 3_600_000;
    const other = authority.issue("other", "IP:127.0.0.1");
    const garbage = join(directory, "garbage.pem");
    writeFileSync(garbage, "no certificate");
    const refusal = async (change: object, wallMs = Date.now()): Promise<string> => {
      const reading = readTlsFiles({ ...filesOf(node), ...change }, wallMs);
      return await reading.then(
        () => "taken",
        (error: Error) => error.message,
      );
    };
    expect(await refusal({})).toBe("taken");
    expect(await refusal({ tlsCert: "/nowhere" })).toMatch(/tls_cert \(\/nowhere\) .*no such file/);
    expect(await refusal({ tlsKey: other.keyFile })).toContain("does not match the certificate");
    expect(await refusal({ tlsCert: garbage })).toContain("is not a PEM certificate");
    expect(await refusal({ tlsKey: garbage })).toContain("is not an unencrypted PEM private key");
    expect(await refusal({ tlsCa: garbage })).toMatch(/tls_ca .* is not a PEM certificate/);
    expect(await refusal({}, Date.now() + 31 * day)).toContain("expired at");
    expect(await refusal({}, Date.now() - day)).toContain("check this machine's clock");
  });

  it("stops watching the files when startup fails", async () => {
    vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
    try {
      const files = { ...filesOf(node), tlsClientAuth: "none" as const };
      const reason = new Error("the storage cannot be opened");
      const starting = startNode({
        settings: resolveSettings(files),
        storage: { open: () => Promise.reject(reason) },
        stateMachine: new KvStateMachine(resolveSettings().limits),
      });
      await expect(starting).rejects.toBe(reason);
      expect(vi.getTimerCount()).toBe(0);
    } finally {
      vi.useRealTimers();
    }
  });

  it("reloads only when the certificate and key match, and keeps existing connections open", async () => {
    const used = {
      certFile: join(directory, "used.pem"),
      keyFile: join(directory, "used-key.pem"),
    };
    const put = ({ certFile, keyFile }: Issued): void => {
      copyFileSync(certFile, used.certFile);
      copyFileSync(keyFile, used.keyFile);
    };
    put(node);
    const told: string[] = [];
    const say = (line: string): void => void told.push(line);
    const logger = { debug: say, info: say, warn: say, error: say };
    const security = await NodeSecurity.open(
      { ...filesOf(node), tlsCert: used.certFile, tlsKey: used.keyFile },
      logger,
    );
    const served = await startTestServer({ security });
    const { port } = parseHostPort(served.server.address);
    const sockets: TLSSocket[] = [];
    const shownBy = async (): Promise<string | undefined> => {
      const socket = connect({ port, host: "127.0.0.1", ca: authority.ca, ALPNProtocols: ["h2"] });
      sockets.push(socket);
      await once(socket, "secureConnect");
      return socket.getPeerX509Certificate()?.serialNumber;
    };
    try {
      const first = await shownBy();
      const renewed = authority.issue("renewed", "IP:127.0.0.1");
      writeFileSync(used.certFile, renewed.cert);
      await security.reload(); // the key file is still the old one
      expect(told).toEqual([expect.stringContaining("keeping the current TLS certificate")]);
      expect(await shownBy()).toBe(first);
      await security.reload(); // the error is logged only once
      expect(told).toHaveLength(1);
      expect(security.metrics().certificatesRefused).toBe(2);
      expect(security.metrics().certificateEndsMs).toBeGreaterThan(Date.now());
      put(renewed);
      const before = security.clientTls?.();
      await security.reload();
      expect(told.at(-1)).toContain("reloaded the TLS certificate");
      const second = await shownBy();
      expect(second).not.toBe(first);
      expect(sockets.slice(0, 2).map((socket) => socket.destroyed)).toEqual([false, false]);
      expect(security.clientTls?.()).not.toBe(before);
      await security.reload(); // nothing has changed
      expect(told).toHaveLength(2);
    } finally {
      for (const socket of sockets) socket.destroy();
      security.close();
      await served[Symbol.asyncDispose]();
    }
  });
});
