// @group long
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { it } from "vitest";
import { parseAllDocuments } from "yaml";
import { isolated, whyNoPods } from "./enter.ts";
import type { IpVersionRun } from "./ip-version-main.ts";

const root = join(import.meta.dirname, "..", "..", "..", "..");
const dockerfile = readFileSync(join(root, "deploy", "Dockerfile"), "utf8");
const why = whyNoPods();

/** The addresses that the Kubernetes manifest sets. */
function manifestAddresses(): Record<string, string> {
  const documents = parseAllDocuments(
    readFileSync(join(root, "deploy", "kubernetes.yaml"), "utf8"),
  );
  const { spec } = documents.find((document) => document.get("kind") === "StatefulSet")!.toJS();
  const variables: { name: string; value: string }[] = spec.template.spec.containers[0].env;
  const addresses = variables.filter(({ name }) => /_(ADDRESS|INITIAL_CLUSTER)$/.test(name));
  return Object.fromEntries(addresses.map(({ name, value }) => [name, value]));
}

it.concurrent.for([
  { version: 6, name: "with IPv6 only" },
  { version: 4, name: "with IPv6 disabled" },
] as const)(
  "the deployment files work $name",
  { timeout: 120_000 },
  async ({ version }, context) => {
    context.skip(why !== undefined, why);
    const folder = mkdtempSync(join(tmpdir(), "d-engine-ip-"));
    context.onTestFinished(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
    const image = Object.fromEntries(
      [...dockerfile.matchAll(/^ENV (\w+_ADDRESS)=(.*)$/gm)].map(([, name, value]) => [
        name,
        value,
      ]),
    );
    const manifest = manifestAddresses();
    const environments = [
      { ...image, ...manifest },
      // Compose and Nomad use the image's listen addresses.
      { ...manifest, ...image },
      // Without the image, as under systemd, the cluster pattern determines the listen address.
      manifest,
    ];
    const run: IpVersionRun = {
      version,
      folder,
      pods: environments.map((env, at) => ({
        name: `d-engine-${at + 1}.d-engine.d-engine.svc`,
        env,
      })),
      healthCheck: JSON.parse(/^ +CMD (\[.*\])$/m.exec(dockerfile)![1]!),
    };
    const script = join(import.meta.dirname, "ip-version-main.ts");
    const [command, ...args] = [
      ...isolated("/dev/null"),
      process.execPath,
      script,
      JSON.stringify(run),
    ];
    const options = { signal: context.signal, killSignal: "SIGKILL" } as const;
    const { stdout } = await promisify(execFile)(command!, args, options);
    context.expect(stdout).toBe("1\n2\n3\n");
  },
);
