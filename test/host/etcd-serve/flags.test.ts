import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { describe, expect, it } from "vitest";
import { retentionOf } from "../../../src/cli/etcd/serve/engine-settings.ts";
import { parseValue } from "../../../src/cli/etcd/serve/flag-values.ts";
import { readFlags } from "../../../src/cli/etcd/serve/read-flags.ts";
import { runCli } from "../../../src/cli/run-cli.ts";
import type { Environment } from "../../../src/host/config/environment.ts";
import { capture } from "../captured-io.ts";
import { ServeBed } from "./serve-bed.ts";

function flagsOf(line: string, environment: Environment = {}) {
  const request = readFlags(line.split(" ").filter(Boolean), environment);
  if (request.kind !== "serve") throw new Error(request.kind);
  const values = [...request.flags.given].map(([name, { value }]) => [name, value]);
  return { ...request, values: Object.fromEntries(values) };
}

describe("etcd's flags", () => {
  it("follow Go's syntax", () => {
    const line = "-name a --name=b --data-dir -d --auto-tls -pre-vote=F --cors=a,b,a --";
    expect(flagsOf(line).values).toEqual({
      ...{ name: "b", "data-dir": "-d", "auto-tls": true, "pre-vote": false },
      cors: ["a", "b"],
    });
  });

  it.each([
    ["uint", "0x10", 16],
    ["uint", "010", 8],
    ["uint", "1_000", 1000],
    ["uint", "-1", undefined],
    ["uint", "", undefined],
    ["int", "-1", -1],
    ["int", "8G", undefined],
    ["duration", "1h1.5m500ms", 3_690_500],
    ["duration", "0", 0],
    ["duration", "5", undefined],
    ["duration", "1d", undefined],
    ["bool", "yes", undefined],
  ] as const)("read the %s %j as %s", (type, text, value) => {
    expect(parseValue(type, text)).toBe(value);
  });

  it("come from variables too, and unknown ones are named without their values", () => {
    const environment = {
      ETCD_NAME: "a",
      ETCD_CORS: "",
      ETCD_PASS: "x",
      ETCD_SNAPSHOT: "/a",
      ETCD_ENABLE_V2: "true",
    };
    const { values, warnings } = flagsOf("--experimental-max-learners=2", environment);
    expect(values).toEqual({ name: "a", "max-learners": 2, snapshot: "/a" });
    expect(warnings).toEqual([
      "unknown variables: ETCD_PASS",
      "ETCD_ENABLE_V2 is ignored: there is no v2 API",
    ]);
  });

  it("are replaced by a configuration file", async () => {
    await using bed = new ServeBed();
    const file = join(bed.folder, "etcd.yml");
    const lines = [
      ...[
        "name: twice",
        "name: 2024-01-01",
        "wal-dir:",
        "proxy: 'off'",
        "pre-vote: yes",
        "colour: red",
      ],
      ...["quota-backend-bytes: 8589934592", "watch-progress-notify-interval: 5000000000"],
      ...["auto-compaction-retention: 1", "log-outputs: [\n  stderr, stdout\n]"],
      ...["client-transport-security:", "  cert-file: c.pem", "  allowed-hostname: [a]"],
      ...["peer-transport-security:", "  <<: {client-cert-auth: true}", "  allowed-cn: [b, c]"],
    ];
    writeFileSync(file, lines.join("\n"));
    const { values, warnings } = flagsOf("--name=x", { ETCD_CONFIG_FILE: file, ETCD_NAME: "y" });
    expect(values).toEqual({
      ...{ name: "2024-01-01", proxy: "off", "pre-vote": true, "quota-backend-bytes": 2 ** 33 },
      ...{ "watch-progress-notify-interval": 5_000, "auto-compaction-retention": "1" },
      ...{ "log-outputs": ["stderr", "stdout"], "cert-file": "c.pem" },
      ...{ "client-cert-allowed-hostname": ["a"], "peer-client-cert-auth": true },
      "peer-cert-allowed-cn": ["b", "c"],
    });
    expect(warnings).toEqual([
      `ignored because ${file} replaces them: --name, ETCD_NAME`,
      `unknown keys in ${file}: colour`,
    ]);
    expect(() => flagsOf(`--config-file=${file} --client-cert-auth`)).toThrow(/no effect/);
  });

  it("are read from a file in UTF-16, but not from one in Windows-1252", async () => {
    await using bed = new ServeBed();
    const file = join(bed.folder, "etcd.yml");
    const read = () => flagsOf("--name=x", { ETCD_CONFIG_FILE: file }).values;
    writeFileSync(file, "\ufeffdata-dir: büro\r\n", "utf16le");
    expect(read()).toEqual({ "data-dir": "büro" });
    writeFileSync(file, "data-dir: büro\r\n", "latin1");
    expect(read).toThrow(`(${file}) is not valid text: invalid UTF-8 (line 1, column 12)`);
  });

  it.each([
    ["name: [", /is not valid YAML/],
    ["name:\u00a0a", /not a YAML mapping; it contains a no-break space/],
    ["- a", /not a YAML mapping/],
    ["name: {a: b}", /name \(.*wrong type/],
    ["client-transport-security: on", /is not a mapping/],
    ["peer-transport-security: {cert-auth: true}", /security\.cert-auth .* is unknown/],
    ["discovery-config: {endpoints: [a]}", /discovery-config .* is not supported/],
  ])("are not read from a file with %j", async (text, message) => {
    await using bed = new ServeBed();
    const file = join(bed.folder, "etcd.yml");
    writeFileSync(file, text);
    await expect(bed.plan(["--config-file", file])).rejects.toThrow(message);
  });

  it.each([
    ["", { ms: 0, revisions: 0 }],
    ["--auto-compaction-retention=2", { ms: 7_200_000, revisions: 0 }],
    ["--auto-compaction-retention=5m", { ms: 300_000, revisions: 0 }],
    ["--auto-compaction-retention=9 --auto-compaction-mode=revision", { ms: 0, revisions: 9 }],
  ])("set the retention for %j", (line, retention) => {
    expect(retentionOf(flagsOf(line).flags)).toEqual(retention);
  });
});

describe("the node that etcd's flags describe", () => {
  it("has etcd's defaults", async () => {
    await using bed = new ServeBed();
    const config = await bed.plan([]);
    expect(config).toMatchObject({
      ...{ dataDir: resolve("default.etcd"), nodeId: 1, initialCluster: { 1: "localhost:2380" } },
      ...{ historyRetentionMs: 0, clusterToken: "etcd-cluster", etcd: true },
      asEtcd: {
        listeners: [{ listen: "127.0.0.1:2380" }, { listen: "127.0.0.1:2379" }],
        node: { profile: '["default",["http://localhost:2380"],["http://localhost:2379"]]' },
      },
    });
    expect(bed.warnings).toEqual([]);
  });

  it("gets its limits from them, and logs the tuning flags in one line", async () => {
    await using bed = new ServeBed();
    const line =
      "--heartbeat-interval=250 --election-timeout=5000 --max-txn-ops=1024 --snapshot-count=9 " +
      "--max-request-bytes=10485760 --quota-backend-bytes=4096 --auto-compaction-retention=1 " +
      "--experimental-watch-progress-notify-interval=5s --experimental-initial-corrupt-check " +
      "--max-concurrent-streams=4294967295 --grpc-keepalive-interval=2h --auth-token-ttl=60";
    const config = await bed.plan(line.split(" "), { D_ENGINE__CLUSTER__ZONE: "west" });
    expect(config).toMatchObject({
      ...{ heartbeatIntervalMs: 250, electionTimeoutMs: 5_000, historyRetentionMs: 3_600_000 },
      ...{ etcdTxnOpsMax: 1_024, etcdRequestBytesMax: 10_485_760, watchProgressMs: 5_000 },
      ...{ callsPerConnectionMax: 1_000_000, keepaliveIntervalMs: 7_200_000, zone: "west" },
      asEtcd: { tokenLifetimeMs: 60_000, node: { quotaBytes: 4_096 } },
    });
    expect(bed.warnings).toEqual([
      "these flags have no effect here: --snapshot-count, --experimental-initial-corrupt-check",
    ]);
  });

  it("accepts the variables of our image, whose volume is the default data directory", async () => {
    await using bed = new ServeBed();
    const dockerfile = readFileSync(join(import.meta.dirname, "../../../deploy/Dockerfile"));
    const lines = [...`${dockerfile}`.matchAll(/^ENV (\w+)=(\S+)$/gm)];
    const image = Object.fromEntries(lines.map(([, name, value]) => [name, value]));
    const volume = join(bed.folder, "volume");
    expect(image).toHaveProperty("D_ENGINE__SERVER__DATA_DIR");
    const environment = { ...image, D_ENGINE__SERVER__DATA_DIR: volume };
    expect(await bed.plan([], environment)).toMatchObject({
      dataDir: volume,
      // The image's health check calls this port.
      adminListen: "[::]:9091",
      asEtcd: { listeners: [{ listen: "127.0.0.1:2380" }, { listen: "127.0.0.1:2379" }] },
    });
    expect(bed.notes).toEqual([expect.stringMatching(/LISTEN_ADDRESS is ignored/)]);
    const dataDir = join(bed.folder, "other");
    expect(await bed.plan([`--data-dir=${dataDir}`], environment)).toMatchObject({ dataDir });
    expect(await bed.plan([], { ...environment, ETCD_DATA_DIR: dataDir })).toMatchObject({
      dataDir,
    });
  });

  it("has the same member ids however the list is ordered", async () => {
    await using bed = new ServeBed();
    const cluster =
      "--initial-cluster=a=http://127.0.0.1:3,b=http://127.0.0.1:2,a=http://127.0.0.1:1";
    const own = "--initial-advertise-peer-urls=http://localhost:2";
    expect(await bed.plan(["--name=b", cluster, own])).toMatchObject({
      nodeId: 2,
      initialCluster: { 1: "127.0.0.1:1", 2: "127.0.0.1:2" },
    });
  });

  const https = "--listen-client-urls=https://127.0.0.1:1 --advertise-client-urls=https://a:1";
  const peers = "--listen-peer-urls=https://127.0.0.1:2";
  it.each([
    ["--nmae=a", /did you mean --name\?/],
    ["--auto-tls false", /"false" .* is not a flag/],
    ["--name", /has no value/],
    ["--snapshot-count=many", /invalid value "many"/],
    ["--max-learners=1 --experimental-max-learners=1", /conflicts with --max-learners/],
    ["--listen-client-urls=http://127.0.0.1:1", /--advertise-client-urls .* is required/],
    ["--listen-peer-urls=127.0.0.1:1", /invalid URL/],
    ["--listen-peer-urls=http://example:1", /has a host name/],
    ["--listen-peer-urls=unix://a:1", /Unix socket/],
    ["--listen-metrics-urls=http://127.0.0.1:2379", /taken by http in --listen-client-urls/],
    ["--initial-cluster=a=http://a:1", /no member named "default"/],
    ["--initial-cluster=http://a:1", /NAME=URL/],
    ["--initial-cluster=default=http://a:1 --initial-advertise-peer-urls=http://a:2", /same URLs/],
    ["--initial-cluster=default=http://a:1,b=https://b:1", /mixes http and https/],
    ["--initial-cluster=default=http://a:1,b=http://a:1", /a:1 twice/],
    ["--initial-cluster-state=old", /use new or existing/],
    ["--initial-cluster-state=existing", /no other member/],
    ["--heartbeat-interval=300", /--election-timeout .* use 1500 to 50000/],
    ["--auto-compaction-mode=daily", /periodic or revision/],
    ["--auto-compaction-retention=1d", /such as 30m/],
    [`--name=${"n".repeat(3_000)}`, /more than 3000 characters/],
    ["--discovery-srv=example.com", /not supported/],
    ["--enable-v2", /not supported/],
    ["--proxy=on", /not supported/],
    ["--ca-file=ca.pem", /use --trusted-ca-file/],
    ["--auth-token=jwt,pub-key=a", /only "simple"/],
    ["--bcrypt-cost=12", /above 10/],
    ["--client-cert-auth", /cannot be enforced, because http:\/\/localhost:2379 has no TLS/],
    ["--peer-cert-allowed-cn=a", /cannot be enforced/],
    ["--cert-file=a", /without --key-file/],
    [https, /--cert-file .* is required for https/],
    [`${https} --cert-file=none.pem --key-file=b`, /^--cert-file \(none\.pem\) cannot be read/],
    [`${https} --auto-tls --client-crl-file=a`, /not asked for a certificate/],
    [`${https} --auto-tls --client-cert-auth --client-crl-file=/`, /crl-file .* is a directory/],
    [`${peers} --peer-auto-tls --peer-client-cert-auth`, /would refuse the self-signed/],
    ["--tls-min-version=TLS1.1", /unknown version/],
    ["--tls-min-version=TLS1.3 --tls-max-version=TLS1.2", /is above --tls-max-version/],
    ["--cipher-suites=AES128-SHA", /unknown suite/],
    ["--cipher-suites=TLS_AES_128_GCM_SHA256 --tls-min-version=TLS1.3", /cannot restrict/],
    ["--cipher-suites=TLS_RSA_WITH_RC4_128_SHA --tls-max-version=TLS1.2", /no suite/],
  ])("does not start with %s", async (line, message) => {
    await using bed = new ServeBed();
    const dataDir = join(bed.folder, "data");
    await expect(bed.plan([`--data-dir=${dataDir}`, ...line.split(" ")])).rejects.toThrow(message);
    expect(existsSync(dataDir)).toBe(false);
  });

  it.each([
    [{ ETCD_NAME: "b" }, /ETCD_NAME \(environment\) conflicts with --name/],
    [{ D_ENGINE__CLUSTER__NODE_ID: "2" }, /does not apply to "etcd serve"/],
  ])("does not start with a flag and %j", async (environment, message) => {
    await using bed = new ServeBed();
    await expect(bed.plan(["--name=a"], environment)).rejects.toThrow(message);
  });
});

describe("the command line", () => {
  async function run(args: readonly string[], environment: Environment = {}) {
    const { io, result } = capture("", environment);
    return { code: await runCli(args, io), ...result() };
  }

  it.each([
    ["--version", 0, /^etcd Version: 3\.6\.\d+\n/],
    ["-h", 0, /--listen-metrics-urls/],
    ["--what", 2, /is not a flag of etcd/],
    ["--log-level=loud", 2, /use debug, info/],
    ["--log-outputs=/", 2, /cannot be opened/],
  ])("answers etcd serve %s", async (flag, code, text) => {
    const ended = await run(["etcd", "serve", flag]);
    expect(ended.out + ended.err).toMatch(text);
    expect(ended.code).toBe(code);
  });

  it("of start warns of etcd's variables, and refuses its data directory", async () => {
    await using bed = new ServeBed();
    mkdirSync(join(bed.folder, "member", "wal"), { recursive: true });
    const environment = { ETCD_NAME: "a", ETCD_ENDPOINTS: "b", ETCDCTL_API: "3" };
    const { code, err } = await run(["start", "--data-dir", bed.folder], environment);
    expect(err).toMatch(/ignores ETCD_NAME; .*"d-engine etcd serve"/);
    expect(err).toContain("d-engine etcd import --from");
    expect(code).toBe(6);
  });
});
