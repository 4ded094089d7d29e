// @group processes
import { execFile, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { get } from "node:https";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { nodeChannel } from "../../src/client/connections/default-ports.ts";
import { EmbeddedEngine, type EngineConfig } from "../../src/index.ts";
import { Cluster } from "../../src/wire/proto/etcd.ts";
import { tlsSourceOf } from "../../src/wire/rpc/client/client-tls.ts";
import { freePort } from "../../tools/harness/index.ts";
import { EtcdChannel } from "../etcd/etcd-channel.ts";
import { Authority, hasOpenssl } from "../server/certificates.ts";

const run = promisify(execFile);
const hasEtcdctl = spawnSync("etcdctl", ["version"]).status === 0;

let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "d-engine-"));
});

afterEach(() => rmSync(directory, { recursive: true, force: true }));

async function start(etcd: boolean, more: Partial<EngineConfig> = {}): Promise<EmbeddedEngine> {
  const listen = `127.0.0.1:${await freePort()}`;
  return await EmbeddedEngine.start({ dataDir: join(directory, "data"), listen, etcd, ...more });
}

describe("an engine's etcd API", () => {
  it("reports its version over HTTP", async () => {
    await using engine = await start(true);
    const answer = await fetch(`http://${engine.address}/version`);
    expect(await answer.json()).toMatchObject({ etcdserver: "3.6.11" });
  });

  it("serves JSON over HTTP and ends open streams when the engine closes", async () => {
    const engine = await start(true);
    const ask = (path: string, body: unknown) =>
      fetch(`http://${engine.address}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
    await (await ask("kv/put", { key: "YQ==", value: "YQ==" })).json();
    const range = await ask("kv/range", { key: "YQ==" });
    expect(await range.json()).toMatchObject({ kvs: [{ value: "YQ==" }] });
    const large = await ask("kv/put", { key: "YQ==", value: "A".repeat(8 * 1024 * 1024) });
    expect(large.status).toBe(413);
    const watch = await ask("watch", { create_request: { key: "YQ==" } });
    const reader = watch.body!.getReader();
    expect(new TextDecoder().decode((await reader.read()).value)).toContain('"created":true');
    const sinceMs = performance.now();
    await engine.close();
    expect(performance.now() - sinceMs).toBeLessThan(3_000);
    expect(new TextDecoder().decode((await reader.read()).value)).toContain('"error"');
  });

  it.runIf(hasOpenssl)("serves both gRPC and JSON over TLS (needs openssl)", async () => {
    const authority = new Authority(directory);
    const own = authority.issue("node", "IP:127.0.0.1");
    const tls = { tlsCert: own.certFile, tlsKey: own.keyFile, tlsCa: authority.caFile };
    await using engine = await start(true, tls);
    const answer = await new Promise<IncomingMessage>((resolve, reject) => {
      const url = `https://${engine.address}/version`;
      get(url, { ca: authority.ca, agent: false }, resolve).once("error", reject);
    });
    expect(answer.statusCode).toBe(200);
    answer.resume();
    const channel = nodeChannel(engine.address!, {
      answerBytesMax: -1,
      tls: tlsSourceOf({ ca: authority.ca }),
    });
    const status = await new EtcdChannel(channel).ask(Cluster.method.memberList, {});
    channel.close();
    expect(status).toMatchObject({
      answer: { members: [{ clientURLs: [`https://${engine.address}`] }] },
    });
  });

  it.each([
    { name: "nothing", begun: "", expected: "" },
    { name: "half a request", begun: "GET /version HTTP/1.1\r\n", expected: "408 Request Timeout" },
  ])("closes a connection that sends $name", async ({ begun, expected }) => {
    const limits = { handshakeTimeoutMs: 1_000, slowRequestMs: 1_000 };
    await using engine = await start(true, limits);
    const [host, port] = engine.address!.split(":");
    const socket = connect(Number(port), host);
    socket.write(begun);
    let answer = "";
    for await (const part of socket) answer += part;
    expect(answer).toContain(expected);
  });

  it("is not served unless it is enabled", async () => {
    await using engine = await start(false);
    const { status } = await fetch(`http://${engine.address}/version`);
    expect(status).toBe(400);
    await engine.client().put("k", "v");
    expect(engine.localNode.status().revision).toBe(1);
  });

  it.runIf(hasEtcdctl)(
    "shares keys between etcdctl and native clients (needs etcdctl)",
    async () => {
      await using engine = await start(true);
      const env = { ...process.env, ETCDCTL_API: "3" };
      const etcdctl = async (...args: string[]): Promise<string> => {
        const { stdout } = await run("etcdctl", [`--endpoints=${engine.address}`, ...args], {
          env,
        });
        return stdout.trim();
      };
      expect(await etcdctl("put", "config/rate", "100")).toBe("OK");
      const client = engine.client();
      expect(new TextDecoder().decode(await client.get("config/rate"))).toBe("100");
      await client.put("config/rate", "200");
      expect(await etcdctl("get", "--prefix", "config/")).toBe("config/rate\n200");
      expect(await etcdctl("compaction", "3")).toBe("compacted revision 3");
      expect(await etcdctl("endpoint", "status")).toContain("3.6.11");
      expect(await etcdctl("del", "config/rate")).toBe("1");
    },
  );
});
