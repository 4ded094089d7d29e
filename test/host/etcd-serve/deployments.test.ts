// @group processes
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { describe, expect, it } from "vitest";
import { notifySystemd } from "../../../src/cli/etcd/serve/notify-systemd.ts";
import { runCli } from "../../../src/cli/run-cli.ts";
import { BoltFile } from "../../../src/etcd/bolt/bolt-file.ts";
import { leafElement } from "../../../src/etcd/bolt/pages.ts";
import type { Environment } from "../../../src/host/config/environment.ts";
import { Cluster, KV } from "../../../src/wire/proto/etcd.ts";
import { CLI, freePort } from "../../../tools/harness/index.ts";
import { Authority, hasOpenssl } from "../../server/certificates.ts";
import { capture } from "../captured-io.ts";
import { bytes, http, memberLines, ServeBed } from "./serve-bed.ts";

const ourProgram = [process.execPath, CLI, "etcd", "serve"];
const ready = "ready to serve client requests";

/** Runs a command until the bed closes. */
function launch(bed: ServeBed, [program, ...args]: readonly string[], env: Environment = {}) {
  const child = spawn(program!, args, { env: { PATH: process.env.PATH, ...env } });
  const ended = once(child, "close");
  bed.defer(() => child.kill("SIGKILL") && ended);
  let log = "";
  child.stderr.on("data", (text) => {
    log += text;
  });
  return {
    child,
    ready: () => expect.poll(() => log, { timeout: 40_000 }).toContain(ready),
    stop: async () => child.kill("SIGTERM") && (await ended)[0],
  };
}

/** The command of the static pod that kubeadm 1.34 writes, with other ports and addresses. */
function kubeadmCommand(node: KubeadmNode, cluster: readonly KubeadmNode[]): string[] {
  const { name, ip, clientPort, peerPort, metricsPort, pki, dataDir } = node;
  return [
    "etcd",
    `--advertise-client-urls=https://${ip}:${clientPort}`,
    `--cert-file=${pki}/${name}-server.pem`,
    "--client-cert-auth=true",
    `--data-dir=${dataDir}`,
    "--feature-gates=InitialCorruptCheck=true",
    `--initial-advertise-peer-urls=https://${ip}:${peerPort}`,
    `--initial-cluster=${cluster.map((one) => `${one.name}=https://${one.ip}:${one.peerPort}`)}`,
    ...(cluster.length > 1 ? ["--initial-cluster-state=existing"] : []),
    `--key-file=${pki}/${name}-server-key.pem`,
    `--listen-client-urls=https://127.0.0.1:${clientPort},https://${ip}:${clientPort}`,
    `--listen-metrics-urls=http://127.0.0.1:${metricsPort}`,
    `--listen-peer-urls=https://${ip}:${peerPort}`,
    `--name=${name}`,
    `--peer-cert-file=${pki}/${name}-peer.pem`,
    "--peer-client-cert-auth=true",
    `--peer-key-file=${pki}/${name}-peer-key.pem`,
    `--peer-trusted-ca-file=${pki}/ca.pem`,
    "--snapshot-count=10000",
    `--trusted-ca-file=${pki}/ca.pem`,
    "--watch-progress-notify-interval=5s",
  ];
}

type KubeadmNode = Awaited<ReturnType<typeof kubeadmNode>>;

async function kubeadmNode(pki: string, ca: Authority, number: number) {
  const [name, ip] = [`cp${number}`, `127.0.0.${number + 1}`];
  for (const role of ["server", "peer"]) {
    const names = `DNS:${name},DNS:localhost,IP:${ip},IP:127.0.0.1`;
    ca.issue(`${name}-${role}`, names, "extendedKeyUsage=serverAuth,clientAuth");
  }
  const ports = { clientPort: await freePort(), peerPort: await freePort() };
  const urls = {
    clientUrl: `https://${ip}:${ports.clientPort}`,
    peerUrl: `https://${ip}:${ports.peerPort}`,
  };
  return {
    name,
    ip,
    ...ports,
    ...urls,
    metricsPort: await freePort(),
    pki,
    dataDir: join(pki, name),
  };
}

describe.runIf(hasOpenssl && process.platform === "linux")(
  "kubeadm (needs openssl and Linux)",
  () => {
    it("builds a cluster of three with only the program changed", {
      timeout: 120_000,
    }, async () => {
      await using bed = new ServeBed();
      const ca = new Authority(bed.folder);
      const { cert, key } = ca.issue(
        "apiserver",
        "email:api@example",
        "extendedKeyUsage=clientAuth",
      );
      const tls = { ca: ca.ca, cert, key };
      const nodes: KubeadmNode[] = [];
      const start = (at: number) => {
        const [, ...flags] = kubeadmCommand(nodes[at]!, nodes.slice(0, at + 1));
        return launch(bed, [...ourProgram, ...flags]);
      };
      const running = [];
      for (const at of [0, 1, 2]) {
        const node = await kubeadmNode(bed.folder, ca, at + 1);
        nodes.push(node);
        const first = bed.grpc(nodes[0]!.clientUrl, tls);
        // "kubeadm join" adds a learner, starts it, and promotes it once it has caught up.
        const learner = { peerURLs: [node.peerUrl], isLearner: true };
        const added = at === 0 ? undefined : await first.ask(Cluster.method.memberAdd, learner);
        running.push(start(at));
        await running[at]!.ready();
        if (added === undefined) continue;
        const ID = "answer" in added ? added.answer.member!.ID : expect.fail(added.text);
        await expect
          .poll(() => first.ask(Cluster.method.memberPromote, { ID }))
          .toHaveProperty("answer");
      }
      expect(await running[0]!.stop()).toBe(0);
      await start(0).ready();
      const lines = nodes.map(({ name, peerUrl, clientUrl }) => `${name} ${peerUrl} ${clientUrl}`);
      for (const { name, clientPort, peerUrl, metricsPort } of nodes) {
        const client = bed.grpc(`https://127.0.0.1:${clientPort}`, tls);
        await expect.poll(() => memberLines(client)).toEqual(lines);
        await expect
          .poll(() => client.ask(KV.method.put, { key: bytes(name) }))
          .toHaveProperty("answer");
        for (const path of ["livez", "readyz"]) {
          await expect
            .poll(() => http(`http://127.0.0.1:${metricsPort}/${path}`))
            .toHaveProperty("status", 200);
        }
        // One CA signs both, but the API server's certificate is not a member's.
        expect(await http(`${peerUrl}/version`, tls)).toHaveProperty("status", 0);
      }
    });
  },
);

/** Returns the path of a program without any wrapper script, if it is installed. */
function pathOf(program: string, ...printPath: readonly string[]): string | undefined {
  const { status, stdout } = spawnSync(program, printPath, { encoding: "utf8" });
  return status === 0 ? stdout.trim() : undefined;
}

const python = pathOf("python3", "-c", "import sys; print(sys.executable)");
const perl = pathOf("perl", "-e", "print $^X");
const canPlaySystemd = python !== undefined && process.platform === "linux";

/** Listens as systemd does, and resolves to the first message and the process that sent it. */
async function notifySocket(bed: ServeBed, path: string): Promise<() => Promise<string>> {
  const script = `
import socket, struct, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
s.bind(sys.argv[1].replace("@", "\\0"))
print("bound", flush=True)
text, extra, _, _ = s.recvmsg(4096, 256)
print(text.decode(), "from", struct.unpack("iii", extra[0][2])[0], flush=True)`;
  const { child } = launch(bed, [python!, "-c", script, path]);
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  await lines.next();
  return async () => (await lines.next()).value;
}

describe.runIf(canPlaySystemd)("systemd (needs python3 and Linux)", () => {
  const unitFile = "/lib/systemd/system/etcd.service";

  it.runIf(existsSync(unitFile))("runs Debian's unit (needs the package etcd-server)", async () => {
    await using bed = new ServeBed();
    const unit = readFileSync(unitFile, "utf8").replaceAll("%H", hostname());
    expect(unit.match(/^(?:Type|NotifyAccess)=.*/gm)).toEqual(["Type=notify"]);
    const { clientUrl, peerUrl } = await bed.member("unused");
    // What an operator appends to the environment file, here to keep off the real ports and data.
    const ownLines = [
      `ETCD_DATA_DIR="${join(bed.folder, "default")}"`,
      ...[`ETCD_LISTEN_CLIENT_URLS="${clientUrl}"`, `ETCD_ADVERTISE_CLIENT_URLS="${clientUrl}"`],
      ...[`ETCD_LISTEN_PEER_URLS="${peerUrl}"`, `ETCD_INITIAL_ADVERTISE_PEER_URLS="${peerUrl}"`],
      'DAEMON_ARGS="--snapshot-count 5000"',
    ];
    const assignments = [
      ...(unit.match(/(?<=^Environment=).*/gm) ?? []),
      ...[...readFileSync("/etc/default/etcd", "utf8").split("\n"), ...ownLines],
    ].flatMap((line) =>
      [/^(\w+)="?(.*?)"?$/.exec(line)?.slice(1) ?? []].filter(({ length }) => length),
    );
    const env = { ...Object.fromEntries(assignments), NOTIFY_SOCKET: join(bed.folder, "notify") };
    const [, ...words] = /^ExecStart=(.*)/m.exec(unit)![1]!.split(" ");
    const args = words.flatMap((word) =>
      word.startsWith("$") ? env[word.slice(1)].split(" ") : word,
    );
    const notified = await notifySocket(bed, env.NOTIFY_SOCKET);
    const node = launch(bed, [...ourProgram, ...args], env);
    expect(await notified()).toBe(`READY=1 from ${node.child.pid}`);
    expect(await memberLines(bed.grpc(clientUrl))).toEqual([
      `${hostname()} ${peerUrl} ${clientUrl}`,
    ]);
    expect(await node.stop()).toBe(0);
  });

  const helpers = Object.entries({ perl, python3: python }).filter(([, path]) => path);
  it.each(helpers)("is notified by the main process with only %s", async (name, path) => {
    await using bed = new ServeBed();
    symlinkSync(path!, join(bed.folder, name));
    const NOTIFY_SOCKET = `@${bed.folder}`;
    const notified = await notifySocket(bed, NOTIFY_SOCKET);
    await notifySystemd({ PATH: bed.folder, NOTIFY_SOCKET }, bed.logger);
    expect(bed.warnings).toEqual([]);
    expect(await notified()).toBe(`READY=1 from ${process.pid}`);
  });

  it("is notified by systemd-notify as a last resort, with a warning either way", async () => {
    await using bed = new ServeBed();
    const environment = { PATH: bed.folder, NOTIFY_SOCKET: join(bed.folder, "none") };
    await notifySystemd(environment, bed.logger);
    writeFileSync(join(bed.folder, "systemd-notify"), "#!/bin/sh\n", { mode: 0o755 });
    await notifySystemd(environment, bed.logger);
    expect(bed.warnings).toEqual([
      expect.stringMatching(/^cannot notify systemd/),
      expect.stringMatching(/NotifyAccess=all/),
    ]);
  });
});

describe("a data directory of etcd", () => {
  it("supplies the members to import for, since --initial-cluster may be outdated", async () => {
    await using bed = new ServeBed();
    const stored = [1, 2, 3].map((id) => {
      const member = { peerURLs: [`http://127.0.0.1:${id}`], isLearner: id === 3 };
      return leafElement(bytes(String(id)), bytes(JSON.stringify(member)));
    });
    const plan = BoltFile.plan([{ name: "members", elements: () => stored }]);
    let step = plan.next();
    while (!step.done) step = plan.next();
    mkdirSync(join(bed.folder, "member", "snap"), { recursive: true });
    const pages = Array.from(step.value.pieces(), (page) => Buffer.from(page));
    writeFileSync(join(bed.folder, "member", "snap", "db"), Buffer.concat(pages));
    const own = [`--data-dir=${bed.folder}`, "--initial-cluster=default=http://127.0.0.1:2"];
    await expect(bed.plan(own)).rejects.toThrow(
      "--node-id 2 --initial-cluster 1=127.0.0.1:1,2=127.0.0.1:2\n",
    );
  });

  it("is left untouched, and the command in the error makes one that starts", async () => {
    await using bed = new ServeBed();
    const [source, target] = [await bed.member("source"), await bed.member("old")];
    await bed.start(source.flags);
    await bed.grpc(source.clientUrl).ask(KV.method.put, { key: bytes("k"), value: bytes("v") });
    const dataDir = join(bed.folder, "old");
    mkdirSync(join(dataDir, "member", "snap"), { recursive: true });
    const run = async (...args: string[]) => {
      const { io, result } = capture();
      return { code: await runCli(args, io), err: result().err };
    };
    const file = join(dataDir, "member", "snap", "db");
    expect(await run("etcd", "export", file, "--endpoints", source.clientUrl)).toHaveProperty(
      "code",
      0,
    );
    const files = () => readdirSync(dataDir, { recursive: true });
    const before = files();
    const { code, err } = await run("etcd", "serve", ...target.flags, "--auto-tls");
    expect([code, files()]).toEqual([6, before]);
    const command = /^ {2}d-engine (.*)$/m.exec(err)?.[1]?.split(" ") ?? [];
    expect(await run(...command)).toEqual({ code: 0, err: "" });
    await bed.start([...target.flags, `--data-dir=${dataDir}.d-engine`]);
    const client = bed.grpc(target.clientUrl);
    expect(await client.ask(KV.method.range, { key: bytes("k") })).toHaveProperty(
      "answer.count",
      1n,
    );
    expect(await memberLines(client)).toEqual([`old ${target.peerUrl} ${target.clientUrl}`]);
  });
});
