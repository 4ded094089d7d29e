// @group processes
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { silentLogger } from "../../../src/base/ports/logger.ts";
import { ServerTls } from "../../../src/member/server/security/server-tls.ts";
import { type NodePorts, nodePorts } from "../../../src/member/server/wire/node-ports.ts";
import { PORT_DEFAULTS, type PortSettings } from "../../../src/member/server/wire/port-settings.ts";
import { Authority, hasOpenssl, type Issued } from "../certificates.ts";
import { grpcFrame } from "../raw-socket.ts";
import { startTestServer, type TestServer } from "../test-server.ts";

const READ = "/d_engine.client.RaftClientService/HandleClientRead";
const readK = Buffer.from("12016b", "hex");

describe.runIf(hasOpenssl)("the limits on connections over TLS (needs openssl)", () => {
  let directory: string;
  let authority: Authority;
  let issued: Issued;
  let test: TestServer;
  let ports: NodePorts;
  let session: ClientHttp2Session;

  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), "limits-tls-"));
    authority = new Authority(directory);
    issued = authority.issue("node", "IP:127.0.0.1");
  });
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  async function serve(limits: Partial<PortSettings>, settings = {}): Promise<void> {
    ports = nodePorts({ ...PORT_DEFAULTS, ...limits }, silentLogger, () => performance.now());
    const server = new ServerTls(
      { tlsClientAuth: "none", tlsMinVersion: "1.2" },
      { cert: issued.cert, key: issued.key },
    );
    const security = { server, secret: undefined };
    test = await startTestServer({ limits, ports, security });
    session = connect(`https://${test.server.address}`, { ca: authority.ca, settings });
    session.on("error", () => undefined);
    await once(session, "remoteSettings");
  }

  afterEach(async () => {
    session.destroy();
    await test[Symbol.asyncDispose]();
  });

  function read(): ClientHttp2Stream {
    const call = session.request({
      ":method": "POST",
      ":path": READ,
      "content-type": "application/grpc",
      te: "trailers",
    });
    call.on("error", () => undefined).end(grpcFrame(readK));
    return call;
  }

  it("counts pings toward idlePingsMax regardless of their encrypted size", async () => {
    await serve({ idlePingsMax: 20, slowReaderMs: 50 });
    const reasons: string[] = [];
    session.on("goaway", (_code, _last, reason) => reasons.push(String(reason)));
    let pings = 0;
    while (!session.destroyed) {
      pings += 1;
      await new Promise((resolve) => {
        session.once("close", resolve);
        if (!session.destroyed) session.ping(resolve);
      });
      session.removeAllListeners("close");
    }
    expect(pings).toBeGreaterThan(20);
    expect(reasons).toEqual(["too_many_pings"]);
    expect(ports.metrics.pingFloods).toBe(1);
  });

  it("drops a response that stays unread for slowReaderMs", async () => {
    await serve({ slowReaderMs: 200 }, { initialWindowSize: 0 });
    test.shared.data.set("k", Buffer.alloc(1024 * 1024, 1));
    read();
    await expect.poll(() => ports.metrics.slowReaders).toBe(1);
  });

  it("counts unread responses toward unsentBytesMax", async () => {
    await serve({ unsentBytesMax: 3 * 1024 * 1024 }, { initialWindowSize: 0 });
    test.shared.data.set("k", Buffer.alloc(1024 * 1024, 1));
    for (let at = 0; at < 4; at += 1) read();
    await expect.poll(() => ports.metrics.unreadAnswers).toBe(2);
  });
});
