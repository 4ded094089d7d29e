// @group processes
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { selfSignedFiles } from "../../../src/cli/etcd/serve/tls/self-signed.ts";
import { nodeChannel } from "../../../src/client/connections/default-ports.ts";
import { FOR_MEMBER_HEADER } from "../../../src/client/connections/relaying-channel.ts";
import { connect } from "../../../src/client/index.ts";
import { EmbeddedEngine } from "../../../src/index.ts";
import { Auth, KV } from "../../../src/wire/proto/etcd.ts";
import { cluster, peer } from "../../../src/wire/proto/index.ts";
import { freePort } from "../../../tools/harness/index.ts";
import { EtcdChannel } from "../../etcd/etcd-channel.ts";
import { Authority, hasOpenssl, type Issued } from "../../server/certificates.ts";
import { bytes, http, memberLines, ServeBed } from "./serve-bed.ts";

const put = { key: bytes("k"), value: bytes("v") };
const management = cluster.ClusterManagementService.method;
const secure = { client: "https", peer: "https" };

function certFlags(prefix: string, { certFile, keyFile }: Issued, ca?: Authority): string[] {
  const trusted = ca === undefined ? [] : [`--${prefix}trusted-ca-file=${ca.caFile}`];
  return [`--${prefix}cert-file=${certFile}`, `--${prefix}key-file=${keyFile}`, ...trusted];
}

describe("the listeners of etcd serve", () => {
  it("keep the calls of clients and members apart", async () => {
    await using bed = new ServeBed();
    const { flags, clientUrl, peerUrl } = await bed.member("a");
    await bed.start(flags);
    const [atClient, atPeer] = [bed.grpc(clientUrl), bed.grpc(peerUrl)];
    expect(await atClient.ask(KV.method.put, put)).toHaveProperty("answer");
    expect(await atPeer.ask(KV.method.put, put)).toHaveProperty(
      "text",
      expect.stringContaining("must use a client URL"),
    );
    expect(await http(`${peerUrl}/v3/kv/put`, { body: "{}" })).toMatchObject({ status: 404 });
    expect(await http(`${peerUrl}/version`)).toMatchObject({ status: 200 });
    const relaying = nodeChannel(clientUrl.slice("http://".length), { answerBytesMax: -1 });
    bed.defer(() => relaying.close());
    const viaRelay = new EtcdChannel(relaying, { [FOR_MEMBER_HEADER]: "127.0.0.1:1" });
    const refusals = await Promise.all([
      atClient.ask(management.joinCluster, {}),
      viaRelay.ask(management.joinCluster, {}),
      atClient.ask(peer.GreetingService.method.greet, {}),
      atClient.ask(peer.PeerService.method.timeoutNow, {}),
    ]);
    expect(refusals.map((one) => "status" in one && one.status)).toEqual(
      Array(4).fill("UNIMPLEMENTED"),
    );
  });

  it("serve probes, HTTP and a Unix socket on URLs of their own", async () => {
    await using bed = new ServeBed();
    const { flags, clientUrl } = await bed.member("a");
    const [probes, web] = [await freePort(), await freePort()].map((n) => `http://127.0.0.1:${n}`);
    const socket = `unix://${join(bed.folder, "s")}`;
    await bed.start([
      ...[...flags, `--listen-client-urls=${clientUrl},${socket}`, "--cors=http://app:1"],
      ...[`--listen-metrics-urls=${probes}`, `--listen-client-http-urls=${web}`],
      "--host-whitelist=127.0.0.1",
    ]);
    const statuses = async (base: string | undefined, options = {}) => {
      const paths = ["/metrics", "/health", "/livez", "/readyz/non_learner"];
      const pages = paths.map((path) => http(base + path, options));
      const range = http(`${base}/v3/kv/range`, { ...options, body: '{"key":"YQ=="}' });
      return (await Promise.all([...pages, range])).map(({ status }) => status);
    };
    expect(await statuses(probes)).toEqual([200, 200, 200, 200, 404]);
    expect(await statuses(web)).toEqual([200, 200, 200, 200, 200]);
    expect(await statuses(clientUrl)).toEqual([404, 404, 404, 404, 404]);
    expect(await statuses(web, { headers: { host: "other" } })).toEqual(Array(5).fill(421));
    for (const [origin, allowed] of [["http://app:1", "http://app:1"], ["http://other:1"]]) {
      expect((await http(`${web}/version`, { headers: { origin } })).origin).toBe(allowed);
    }
    for (const url of [probes!, web!]) {
      expect(await bed.grpc(url).ask(KV.method.put, put)).toHaveProperty("status", "UNIMPLEMENTED");
    }
    const puts = [bed.grpc(socket), bed.grpc(socket)].map((one) => one.ask(KV.method.put, put));
    for (const result of await Promise.all(puts)) expect(result).toHaveProperty("answer");
  });

  it("omit the JSON gateway on request, and are all released if one cannot bind", async () => {
    await using bed = new ServeBed();
    const [a, b] = [await bed.member("a"), await bed.member("b")];
    await bed.start([...a.flags, "--enable-grpc-gateway=false"]);
    expect(await http(`${a.clientUrl}/v3/kv/range`, { body: "{}" })).toHaveProperty("status", 404);
    expect(await http(`${a.clientUrl}/health`)).toHaveProperty("status", 200);
    const taken = bed.start([...b.flags, `--listen-metrics-urls=${a.clientUrl}`]);
    await expect(taken).rejects.toThrow(/another process is using this port/);
    await bed.start(b.flags);
  });

  it("form a cluster with self-signed certificates", async () => {
    await using bed = new ServeBed();
    const members = [await bed.member("a", secure), await bed.member("b", secure)];
    const list = `--initial-cluster=${members.map(({ name, peerUrl }) => `${name}=${peerUrl}`)}`;
    const more = [list, "--auto-tls", "--peer-auto-tls", "--election-timeout=500"];
    await Promise.all(members.map(({ flags }) => bed.start([...flags, ...more])));
    for (const { name, clientUrl } of members) {
      const ca = readFileSync(join(bed.folder, name, "fixtures", "client", "cert.pem"));
      expect(await bed.grpc(clientUrl, { ca }).ask(KV.method.put, put)).toHaveProperty("answer");
    }
  });

  it("keep a self-signed certificate, which names their hosts", async () => {
    await using bed = new ServeBed();
    const read = () => readFileSync(selfSignedFiles(bed.folder, ["a", "fd00::1:2"], 40).cert);
    const first = read();
    expect(read()).toEqual(first);
    const certificate = new X509Certificate(first);
    expect([certificate.checkHost("a"), certificate.checkIP("fd00::1:2")]).not.toContain(undefined);
    expect(Date.parse(certificate.validTo)).toBeGreaterThan(Date.parse("2060"));
  });
});

describe.runIf(hasOpenssl)("the TLS flags of etcd serve (needs openssl)", () => {
  /** Requests `/version` with a certificate. The status is 0 if the connection is refused. */
  async function status(url: string, { ca }: Authority, own?: Issued, more = {}) {
    const shown = own && { cert: own.cert, key: own.key };
    return (await http(`${url}/version`, { ca, ...shown, ...more })).status;
  }

  it("accept each side's certificates only on that side, unless they are revoked", async () => {
    await using bed = new ServeBed();
    const [clients, peers] = [new Authority(bed.folder, "c"), new Authority(bed.folder, "p")];
    const issue = (ca: Authority, name: string) => ca.issue(name, "IP:127.0.0.1");
    const [app, member] = [issue(clients, "app"), issue(peers, "member")];
    const crl = join(bed.folder, "crl");
    revoke(bed.folder, "c", [], crl, "PEM");
    const { flags, clientUrl, peerUrl } = await bed.member("a", secure);
    await bed.start([
      ...[...flags, ...certFlags("", issue(clients, "server"), clients)],
      ...[...certFlags("peer-", member, peers), `--client-crl-file=${crl}`],
    ]);
    const shown = [app, member, undefined];
    const at = (url: string, ca: Authority) =>
      Promise.all(shown.map((one) => status(url, ca, one)));
    expect(await at(clientUrl, clients)).toEqual([200, 0, 0]);
    expect(await at(peerUrl, peers)).toEqual([0, 200, 0]);
    writeFileSync(crl, `\ufeff${readFileSync(crl, "utf8")}`, "utf16le");
    expect(await status(clientUrl, clients, app)).toBe(200);
    revoke(bed.folder, "c", [app], crl, "DER");
    expect(await status(clientUrl, clients, app)).toBe(0);
    expect(await status(clientUrl, clients, issue(clients, "other"))).toBe(200);
    writeFileSync(crl, "damaged");
    expect(await status(clientUrl, clients, issue(clients, "other"))).toBe(0);
  });

  it("check names, addresses, versions and cipher suites", async () => {
    await using bed = new ServeBed();
    const ca = new Authority(bed.folder);
    const [member, named] = [ca.issue("m", "IP:127.0.0.1"), ca.issue("n", "DNS:localhost")];
    const [elsewhere, stranger] = [ca.issue("e", "IP:127.0.0.9"), ca.issue("s", "IP:127.0.0.1")];
    const { flags, clientUrl, peerUrl } = await bed.member("a", secure);
    const all = [
      ...[...flags, ...certFlags("", member, ca), ...certFlags("peer-", member, ca)],
      ...["--peer-cert-allowed-cn=m,n,e", "--client-cert-allowed-hostname=localhost"],
      "--cipher-suites=TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305,TLS_RSA_WITH_AES_128_CBC_SHA",
      "--tls-max-version=TLS1.2",
    ];
    const server = await bed.start(all);
    const shown = [member, named, elsewhere, stranger];
    const at = (url: string) => Promise.all(shown.map((one) => status(url, ca, one)));
    expect(await at(peerUrl)).toEqual([200, 200, 0, 0]);
    expect(await at(clientUrl)).toEqual([0, 200, 0, 0]);
    for (const more of [{ minVersion: "TLSv1.3" }, { ciphers: "ECDHE-ECDSA-AES128-GCM-SHA256" }]) {
      expect(await status(clientUrl, ca, named, more)).toBe(0);
    }
    await server.close();
    await bed.start([...all, "--experimental-peer-skip-client-san-verification"]);
    expect(await at(peerUrl)).toEqual([200, 200, 200, 0]);
  });

  it("keep a member from calling one whose certificate is not allowed", async () => {
    await using bed = new ServeBed();
    const ca = new Authority(bed.folder);
    const members = [
      await bed.member("a", { peer: "https" }),
      await bed.member("b", { peer: "https" }),
    ];
    const list = `--initial-cluster=${members.map(({ name, peerUrl }) => `${name}=${peerUrl}`)}`;
    for (const { name, flags } of members) {
      const own = certFlags("peer-", ca.issue(name, "IP:127.0.0.1"), ca);
      await bed.start([...flags, list, ...own, "--peer-cert-allowed-cn=a"]);
    }
    const refusal = `TLS handshake with ${new URL(members[1]!.peerUrl).host} failed`;
    await expect
      .poll(() => bed.warnings.find((line) => line.startsWith(refusal)))
      .toContain('"b" is not one');
  });

  it("serve d-engine's own client, which the peer URLs refuse, at every member", async () => {
    await using bed = new ServeBed();
    const ca = new Authority(bed.folder);
    const own = ca.issue("server", "IP:127.0.0.1");
    const { cert, key } = ca.issue("app", "email:app@example", "extendedKeyUsage=clientAuth");
    const members = [await bed.member("a", secure), await bed.member("b", secure)];
    const list = `--initial-cluster=${members.map(({ name, peerUrl }) => `${name}=${peerUrl}`)}`;
    const more = [
      list,
      ...certFlags("", own, ca),
      ...certFlags("peer-", own, ca),
      "--election-timeout=500",
    ];
    const servers = await Promise.all(members.map(({ flags }) => bed.start([...flags, ...more])));
    await Promise.all(servers.map(({ engine }) => engine.waitReady()));
    for (const { clientUrl } of members) {
      await using client = await connect([new URL(clientUrl).host], {
        tls: { ca: ca.ca, cert, key },
      });
      await client.put("k", clientUrl);
      expect(await client.get("k")).toEqual(bytes(clientUrl));
    }
  });

  it("make a certificate's common name the user, also in forwarded calls", async () => {
    await using bed = new ServeBed();
    const ca = new Authority(bed.folder);
    const own = ca.issue("server", "IP:127.0.0.1", "extendedKeyUsage=serverAuth");
    const caller = ca.issue("caller", "IP:127.0.0.1", "extendedKeyUsage=clientAuth");
    const members = [await bed.member("a", secure), await bed.member("b", secure)];
    const more = [
      `--initial-cluster=${members.map(({ name, peerUrl }) => `${name}=${peerUrl}`)}`,
      ...[...certFlags("", own, ca), "--client-cert-auth", "--election-timeout=500"],
      ...[...certFlags("peer-", own, ca), ...certFlags("peer-client-", caller)],
    ];
    // Issuing blocks this process, which would make the handshakes of running nodes time out.
    const users = [ca.issue("root", "DNS:client"), ca.issue("stranger", "DNS:client")] as const;
    await Promise.all(members.map(({ flags }) => bed.start([...flags, ...more])));
    const as = ({ cert, key }: typeof own) =>
      members.map(({ clientUrl }) => bed.grpc(clientUrl, { ca: ca.ca, cert, key }));
    const [root, stranger] = [as(users[0]), as(users[1])];
    await root[0]!.ask(Auth.method.userAdd, { name: "root", password: "secret" });
    await root[0]!.ask(Auth.method.userGrantRole, { user: "root", role: "root" });
    expect(await root[0]!.ask(Auth.method.authEnable, {})).toHaveProperty("answer");
    for (const one of root) expect(await one.ask(KV.method.put, put)).toHaveProperty("answer");
    for (const one of stranger) {
      expect(await one.ask(KV.method.put, put)).toHaveProperty("status", "PERMISSION_DENIED");
    }
    // On a busy machine, a caller may give up on a slow handshake and connect again.
    const warnings = bed.warnings.filter((line) => !line.includes("ECONNRESET"));
    expect(warnings.filter((line) => line.includes("cert"))).toEqual([]);
  });

  it("do not let an open peer URL bypass the certificates of clients", async () => {
    await using bed = new ServeBed();
    const ca = new Authority(bed.folder);
    const { flags, peerUrl } = await bed.member("a", { client: "https" });
    await bed.start([...flags, ...certFlags("", ca.issue("server", "IP:127.0.0.1"), ca)]);
    const change = await bed.grpc(peerUrl).ask(management.updateClusterConf, {});
    expect(change).toHaveProperty("status", "UNIMPLEMENTED");
    expect(bed.warnings).toEqual([expect.stringMatching(/anyone who reaches a peer URL/)]);
  });

  it("tell a client of etcd over TLS that a plain node lacks the API", async () => {
    await using bed = new ServeBed();
    const ca = new Authority(bed.folder);
    const { certFile: tlsCert, keyFile: tlsKey } = ca.issue("node", "IP:127.0.0.1");
    const listen = "127.0.0.1:0";
    await using engine = await EmbeddedEngine.startInMemory({ listen, tlsCert, tlsKey });
    const offer = { ca: ca.ca, ALPNProtocols: ["http/1.1"] };
    const { body } = await http(`https://${engine.address}/version`, offer);
    expect(body).toContain("--etcd true");
  });
});

describe("a node of d-engine start", () => {
  it("tells clients of etcd which setting is missing", async () => {
    await using bed = new ServeBed();
    const { logger } = bed;
    await using engine = await EmbeddedEngine.startInMemory({ listen: "127.0.0.1:0", logger });
    const hint = expect.stringContaining("--etcd true");
    const url = `http://${engine.address}`;
    expect(await memberLines(bed.grpc(url))).toEqual({ status: "UNIMPLEMENTED", text: hint });
    expect(await http(`${url}/v3/kv/range`, { body: "{}" })).toMatchObject({ body: hint });
    expect(bed.warnings).toEqual([hint]);
  });

  it("serves etcd's probes and metrics on its admin port, and no metric twice", async () => {
    const addresses = { listen: "127.0.0.1:0", adminListen: "127.0.0.1:0" };
    await using engine = await EmbeddedEngine.startInMemory({ ...addresses, etcd: true });
    const get = (path: string) => http(`http://${engine.adminAddress}${path}`);
    expect(await get("/livez?verbose")).toMatchObject({ body: "[+]serializable_read ok\nok\n" });
    expect(await get("/readyz")).toMatchObject({ status: 200 });
    expect((await get("/health")).body).toContain('"live":true');
    const families = (await get("/metrics")).body.match(/(?<=^# TYPE )\S+/gm) ?? [];
    expect(families).toEqual(expect.arrayContaining(["etcd_server_has_leader", "d_engine_term"]));
    expect(families).toEqual([...new Set(families)]);
  });
});

/** Writes a revocation list of the test CA with this name. */
function revoke(folder: string, ca: string, revoked: Issued[], out: string, form: string): void {
  const rows = revoked.map(({ cert }) => {
    const { serialNumber } = new X509Certificate(cert);
    return `R\t491231000000Z\t240101000000Z\t${serialNumber}\tunknown\t/CN=x\n`;
  });
  writeFileSync(join(folder, "index"), rows.join(""));
  writeFileSync(
    join(folder, "cnf"),
    "[ca]\ndefault_ca=c\n[c]\ndatabase=index\ndefault_md=sha256\n",
  );
  const signer = ["-cert", `${ca}.pem`, "-keyfile", `${ca}-key.pem`];
  const options = { cwd: folder, stdio: "pipe" } as const;
  const make = ["ca", "-config", "cnf", "-gencrl", "-crldays", "1", ...signer];
  const input = execFileSync("openssl", make, options);
  execFileSync("openssl", ["crl", "-outform", form, "-out", out], { ...options, input });
}
