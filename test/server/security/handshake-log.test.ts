// @group processes
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createSecureServer } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { silentLogger } from "../../../src/base/ports/logger.ts";
import { NodeSecurity } from "../../../src/member/server/security/node-security.ts";
import { joinTransport } from "../../../src/member/server/security/outbound.ts";
import { resolveSettings } from "../../../src/member/server/settings/options.ts";
import { freePort } from "../../../tools/harness/index.ts";
import { Authority, hasOpenssl, type Issued } from "../certificates.ts";

describe.skipIf(!hasOpenssl)("the log of outgoing TLS handshakes (needs openssl)", () => {
  let directory: string;
  let authority: Authority;
  let good: Issued;
  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), "tls-handshake-"));
    authority = new Authority(directory);
    good = authority.issue("good", "IP:127.0.0.1");
  });
  afterAll(() => rmSync(directory, { recursive: true }));

  async function listen({ cert, key }: Issued): Promise<string> {
    const server = createSecureServer({ cert, key, ca: authority.ca, requestCert: true });
    const port = await freePort();
    await once(server.listen(port, "127.0.0.1"), "listening");
    onTestFinished(() => void server.close());
    return `127.0.0.1:${port}`;
  }

  /** Returns the warnings logged after a unary call and a stream fail, each on a new connection. */
  async function warningsFor(address: string, own: Issued): Promise<readonly string[]> {
    const files = { tlsCert: own.certFile, tlsKey: own.keyFile, tlsCa: authority.caFile };
    const settings = resolveSettings(files);
    const lines: string[] = [];
    const logger = { ...silentLogger, warn: (line: string) => void lines.push(line) };
    const security = await NodeSecurity.open(settings.security, logger);
    const { connect } = joinTransport(security);
    const [unary, streaming] = [connect(address), connect(address)];
    const start = { path: "/test/Call", headers: {}, timeoutMs: 5_000 };
    await new Promise((ended) => streaming.open(start, { received: () => undefined, ended }));
    await new Promise((done) => unary.ask(start, new Uint8Array(0), done));
    for (const resource of [unary, streaming, security]) resource.close();
    return lines;
  }

  it("says once why a member's certificate was rejected", async () => {
    const address = await listen(authority.issue("elsewhere", "DNS:elsewhere"));
    expect(await warningsFor(address, good)).toEqual([
      expect.stringMatching(/^TLS handshake with 127.* failed: .*does not match certificate/),
    ]);
  });

  it("says that a member may have rejected this node's certificate", async () => {
    const serverOnly = authority.issue("server", "IP:127.0.0.1", "extendedKeyUsage=serverAuth");
    expect(await warningsFor(await listen(good), serverOnly)).toEqual([
      expect.stringContaining("may have rejected this node's certificate"),
    ]);
  });

  it("does not blame TLS for a member that is down", async () => {
    expect(await warningsFor(`127.0.0.1:${await freePort()}`, good)).toEqual([]);
  });
});
