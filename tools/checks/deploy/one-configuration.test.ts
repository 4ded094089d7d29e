import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { readText } from "../tidy/checkout.ts";
import { memberOn } from "./member-on.ts";
import { settingsOf } from "./settings-of.ts";

type Environment = Readonly<Record<string, string>>;

const version = (JSON.parse(readText("package.json")) as { version: string }).version;
const image = `d-engine:${version}`;

/** Parses the `NAME = value` lines of a block or file. */
const assignments = (text: string, pattern: RegExp): Environment =>
  Object.fromEntries([...text.matchAll(pattern)].map(([, name, value]) => [name!, value!]));

/** Merges a manifest's environment over the image's. */
const inContainer = (environment: Environment): Environment => ({
  ...assignments(readText("deploy/Dockerfile"), /^ENV (\w+)=(.*)$/gm),
  ...environment,
});

async function expectOneConfiguration(hosts: readonly string[], given: Environment): Promise<void> {
  const environment = inContainer(given);
  const members = hosts.map((host) => memberOn(host, environment));
  expect(members).toEqual(
    hosts.map((host, at) => ({ id: at + 1, address: `${host}:9081`, joins: 0 })),
  );
  // These hosts are exactly the initial members; any additional host joins the cluster instead.
  const further = hosts[0]!.replace("1", String(hosts.length + 1));
  expect(memberOn(further, environment)).toMatchObject({ joins: hosts.length });
  await settingsOf({ args: ["start"], environment });
}

describe("deploy/compose.yaml", () => {
  interface Service {
    readonly image: string;
    readonly hostname: string;
    readonly environment: Environment;
    readonly volumes: readonly string[];
    readonly ports: readonly string[];
    readonly stop_grace_period: string;
  }
  const compose = parse(readText("deploy/compose.yaml"), { merge: true }) as {
    readonly services: Readonly<Record<string, Service>>;
    readonly volumes: object;
  };
  const services = Object.values(compose.services);

  it("gives all nodes one configuration, and each its own host name and volume", async () => {
    const [first] = services;
    const hosts = services.map(({ hostname }) => hostname);
    expect(hosts).toEqual(Object.keys(compose.services));
    await expectOneConfiguration(hosts, first!.environment);
    for (const service of services) {
      expect(service).toMatchObject({ image, environment: first!.environment });
      expect(service.ports.map((port) => port.split(":").at(-1))).toEqual(["9081"]);
    }
    const { D_ENGINE__SERVER__DATA_DIR: dataDir } = inContainer({});
    const volumes = services.flatMap((service) => service.volumes);
    expect(volumes).toEqual(Object.keys(compose.volumes).map((name) => `${name}:${dataDir}`));
  });
});

describe("deploy/d-engine.nomad.hcl", () => {
  const job = readText("deploy/d-engine.nomad.hcl");

  it("gives all nodes one configuration that matches the job's machines", async () => {
    const [, block = ""] = /^ {6}env \{\n(.*?)^ {6}\}/ms.exec(job) ?? [];
    const environment = assignments(block, /^ +(\w+) += "(.*)"$/gm);
    const [, machines = ""] = /operator +=.*"regexp"\n +value += "(.*)"/.exec(job) ?? [];
    const hosts = [1, 2, 3, 4].map((number) => `nomad-${number}`);
    const allowed = hosts.filter((host) => new RegExp(machines).test(host));
    expect(allowed).toHaveLength(Number(/count = (\d+)/.exec(job)?.[1]));
    await expectOneConfiguration(allowed, environment);
    expect(job).toContain(`image = "${image}"`);
    const mounted = [...job.matchAll(/destination = "(\/.*)"/g)].map(([, path]) => path);
    for (const path of Object.values(environment).filter((value) => value.startsWith("/"))) {
      expect(
        mounted.some((mount) => path.startsWith(`${mount}/`)),
        path,
      ).toBe(true);
    }
  });
});
