// @group processes quick
import { spawn, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { StatefulSet } from "kubernetes-models/apps/v1";
import { PodDisruptionBudget } from "kubernetes-models/policy/v1";
import { Service } from "kubernetes-models/v1";
import { describe, expect, it, onTestFinished } from "vitest";
import { parseAllDocuments } from "yaml";
import { EXIT } from "../../../src/cli/exit-codes.ts";
import { EmbeddedEngine } from "../../../src/index.ts";
import { readText } from "../tidy/checkout.ts";
import { memberOn } from "./member-on.ts";
import { settingsOf } from "./settings-of.ts";

const kinds = { Service, StatefulSet, PodDisruptionBudget };
const version = (JSON.parse(readText("package.json")) as { version: string }).version;

const manifests = parseAllDocuments(readText("deploy/kubernetes.yaml")).map((document) => {
  if (document.errors.length > 0) throw new AggregateError(document.errors);
  return document.toJS() as { readonly kind: keyof typeof kinds };
});
const entriesOf = <Kind extends keyof typeof kinds>(kind: Kind) =>
  manifests
    .filter((manifest) => manifest.kind === kind)
    .map((manifest) => new kinds[kind](manifest as never) as InstanceType<(typeof kinds)[Kind]>);
const [nodes] = entriesOf("StatefulSet");
const { spec: pod } = nodes!.spec!.template;
const [container] = pod!.containers;

/** Starts a node in a temporary directory and stops it when the test ends. */
async function startedNode(): Promise<EmbeddedEngine> {
  const dataDir = mkdtempSync(join(tmpdir(), "deploy-"));
  const engine = await EmbeddedEngine.start({ dataDir, adminListen: "127.0.0.1:0" });
  onTestFinished(async () => {
    await engine.close();
    rmSync(dataDir, { recursive: true });
  });
  await engine.waitReady();
  return engine;
}

const portOf = (address: unknown) => Number(String(address).split(":").at(-1));

describe("deploy/kubernetes.yaml", () => {
  /** The container's environment, which must be identical for every pod. */
  const environment: Record<string, string> = {};
  for (const { name, value, valueFrom } of container!.env!) {
    const zone =
      valueFrom?.fieldRef?.fieldPath === "metadata.labels['topology.kubernetes.io/zone']";
    const secret = valueFrom?.secretKeyRef && "a secret of some length";
    const given = value ?? secret ?? (zone ? "eu-west-1a" : undefined);
    if (given === undefined) throw new Error(`${name} is not the same for every pod`);
    environment[name] = given;
  }
  const { start } = nodes!.spec!.ordinals!;
  const ordinals = Array.from({ length: nodes!.spec!.replicas! }, (_, at) => start! + at);

  it("is valid against the Kubernetes schema", () => {
    expect(manifests.map(({ kind }) => kind).sort()).toEqual([
      "PodDisruptionBudget",
      "Service",
      "Service",
      "StatefulSet",
    ]);
    for (const { kind } of manifests) for (const model of entriesOf(kind)) model.validate();
  });

  it("gives every pod, including pods added later, its own id and address from one configuration", () => {
    const { name, namespace } = nodes!.metadata!;
    for (const ordinal of [...ordinals, start! + ordinals.length]) {
      const pod = `${name}-${ordinal}`;
      const address = `${pod}.${nodes!.spec!.serviceName}.${namespace}.svc:9081`;
      const joins = ordinals.includes(ordinal) ? 0 : ordinals.length;
      expect(memberOn(pod, environment)).toEqual({ id: ordinal, address, joins });
    }
  });

  it("keeps the data, certificate and key on mounted volumes", async () => {
    const settings = await settingsOf({ args: container!.args!, environment });
    const mounted = container!.volumeMounts!.map(({ mountPath }) => mountPath);
    for (const key of ["server.data_dir", "tls.cert", "tls.key", "tls.ca"]) {
      const path = String(settings.get(key));
      expect(
        mounted.some((mount) => path.startsWith(`${mount}/`)),
        path,
      ).toBe(true);
    }
  });

  it("declares the node's ports and allows enough time for shutdown", async () => {
    const settings = await settingsOf({ args: container!.args!, environment });
    const ports = new Map(container!.ports!.map((port) => [port.name, port.containerPort]));
    expect(ports.get("grpc")).toBe(portOf(memberOn("d-engine-1", environment).address));
    expect(ports.get("admin")).toBe(portOf(settings.get("server.admin_listen_address")));
    for (const service of entriesOf("Service")) {
      for (const { name, port } of service.spec!.ports!) expect(port).toBe(ports.get(name));
    }
    const graceMs = pod!.terminationGracePeriodSeconds! * 1_000;
    expect(graceMs).toBeGreaterThan(2 * Number(settings.get("server.close_timeout_ms")));
    expect(container!.image).toBe(`d-engine:${version}`);
  });

  it("does not restart a pod that is waiting to replace its predecessor", async () => {
    const settings = await settingsOf({ args: container!.args!, environment });
    const { periodSeconds = 0, failureThreshold = 0 } = container!.startupProbe!;
    const waitMs = Number(settings.get("cluster.replace_after_ms"));
    expect(waitMs).toBeGreaterThan(0);
    expect(periodSeconds * failureThreshold * 1_000).toBeGreaterThan(2 * waitMs);
  });

  it("probes health endpoints that the node serves", async () => {
    const { adminAddress } = await startedNode();
    const { startupProbe, livenessProbe, readinessProbe } = container!;
    for (const probe of [startupProbe, livenessProbe, readinessProbe]) {
      expect(probe?.httpGet?.port).toBe("admin");
      const response = await fetch(`http://${adminAddress}${probe?.httpGet?.path}`);
      expect(response.status, probe?.httpGet?.path).toBe(200);
    }
  });
});

describe("deploy/d-engine.service", () => {
  const unit = readText("deploy/d-engine.service");
  const entryOf = (key: string) => new RegExp(`^${key}=(.*)$`, "m").exec(unit)?.[1] ?? "";

  it("passes valid flags and does not restart after permanent failures", async () => {
    const [, ...args] = entryOf("ExecStart").split(" ");
    const at = args.indexOf("--config"); // the operator supplies this file
    const config = join(mkdtempSync(join(tmpdir(), "deploy-")), "node.toml");
    onTestFinished(() => rmSync(join(config, ".."), { recursive: true }));
    writeFileSync(config, "[cluster]\nnode_id = 2\n");
    const settings = await settingsOf({
      args: args.map((arg, place) => (place === at + 1 ? config : arg)),
    });
    expect(settings.get("cluster.node_id")).toBe(2);
    const [data, backups] = entryOf("StateDirectory").split(" ");
    expect(settings.get("server.data_dir")).toBe(`/var/lib/${data}`);
    expect(readText("docs/deploy-a-cluster.md")).toContain(`\`/var/lib/${backups}\``);
    const never = entryOf("RestartPreventExitStatus").split(" ").map(Number);
    expect(never).toEqual([EXIT.usage, EXIT.final]);
  });

  const has = spawnSync("systemd-analyze", ["--version"]).status === 0;
  if (!has) process.stderr.write("systemd unit not verified: systemd-analyze is not installed\n");
  it.runIf(has)("passes systemd-analyze verify (needs systemd)", () => {
    const folder = mkdtempSync(join(tmpdir(), "deploy-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const file = join(folder, "d-engine.service");
    // The real command and user exist only once the unit is installed.
    const here = unit.replace(/^ExecStart=\S+/m, `ExecStart=${process.execPath}`);
    writeFileSync(file, here.replace(/^User=.*$/m, "User=root"));
    const { status, stderr } = spawnSync("systemd-analyze", ["verify", "--man=no", file], {
      encoding: "utf8",
    });
    expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
  });
});

describe("docs/deploy-your-app.md", () => {
  it.each([/^ +treekill: false,/m, /^KillMode=mixed$/m, /^OOMPolicy=continue$/m])(
    "spares the programs that jobs run with %s",
    (setting) => expect(readText("docs/deploy-your-app.md")).toMatch(setting),
  );
});

describe("deploy/Dockerfile", () => {
  const lines = readText("deploy/Dockerfile").replaceAll("\\\n", "").split("\n");
  const all = (instruction: string) =>
    lines
      .filter((line) => line.startsWith(`${instruction} `))
      .map((line) => line.slice(instruction.length + 1).trim());

  it("uses valid settings and exposes the ports that the node listens on", async () => {
    const environment = Object.fromEntries(all("ENV").map((line) => line.split("=")));
    const [args] = all("CMD").map((line) => JSON.parse(line) as string[]);
    const settings = await settingsOf({ args: args!, environment });
    const listens = ["cluster.listen_address", "server.admin_listen_address"];
    expect(all("EXPOSE")).toEqual([listens.map((key) => portOf(settings.get(key))).join(" ")]);
    expect(all("VOLUME")).toEqual([settings.get("server.data_dir")]);
  });

  it("installs d-engine as a single package without dependencies", () => {
    const [packing] = all("RUN").filter((line) => line.includes("npm pack"));
    expect(packing).toBeDefined();
    expect(packing).not.toMatch(/ (?:-w|--workspaces?)\b/);
    expect(JSON.parse(readText("package.json"))).not.toHaveProperty("dependencies");
  });

  it("has a health check that passes only while a node is running", async () => {
    const [check] = all("HEALTHCHECK").map((line) => line.slice(line.indexOf("CMD ") + 4));
    const [, ...args] = JSON.parse(check!) as string[];
    const { adminAddress } = await startedNode();
    const statusAt = (address: string) => {
      const here = args.map((text) => text.replace("127.0.0.1:9091", address));
      return new Promise((resolve) => {
        spawn(process.execPath, here, { stdio: "ignore" }).once("close", resolve);
      });
    };
    expect(await statusAt(adminAddress!)).toBe(0);
    expect(await statusAt("127.0.0.1:1")).toBe(1);
  });
});
