import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "@d-engine/harness";
import { OutageProxy } from "./outage-proxy.js";
import { until } from "./until.js";

/** Where `.ci/run` installs MinIO. */
const installed = join(ROOT, ".tmp/minio/bin/minio");
const program = existsSync(installed) ? installed : "minio";

export const hasMinio = spawnSync(program, ["--version"]).status === 0;

export const CREDENTIALS = { accessKeyId: "AKIDOFTHETEST", secretAccessKey: "secret/of+the=test" };

/** The environment of a program that uses the MinIO at `endpoint`. */
export function variablesFor(endpoint: string): Readonly<Record<string, string>> {
  return {
    AWS_ENDPOINT_URL_S3: endpoint,
    AWS_ACCESS_KEY_ID: CREDENTIALS.accessKeyId,
    AWS_SECRET_ACCESS_KEY: CREDENTIALS.secretAccessKey,
    AWS_SESSION_TOKEN: "",
    AWS_REGION: "us-east-1",
  };
}

/** A MinIO server on loopback with a bucket called `bucket`, and a proxy in front of it. */
export class Minio implements AsyncDisposable {
  readonly proxy: OutageProxy;
  readonly #folder: string;
  readonly #port: number;
  #child: ChildProcess | undefined;

  /** Keeps its files in `folder`. Call `start` next. */
  constructor(folder: string, port: number, proxyPort: number) {
    this.#folder = folder;
    this.#port = port;
    this.proxy = new OutageProxy(proxyPort, port);
  }

  /** Reaches the server without the proxy. */
  get endpoint(): string {
    return `http://127.0.0.1:${this.#port}`;
  }

  async start(): Promise<void> {
    const env = {
      HOME: this.#folder,
      MINIO_ROOT_USER: CREDENTIALS.accessKeyId,
      MINIO_ROOT_PASSWORD: CREDENTIALS.secretAccessKey,
      MINIO_BROWSER: "off",
      // Otherwise it asks the internet for a newer version.
      MINIO_UPDATE: "off",
      PATH: process.env.PATH,
    };
    const data = join(this.#folder, "minio");
    mkdirSync(join(data, "bucket"), { recursive: true });
    const args = ["server", data, "--address", `127.0.0.1:${this.#port}`];
    const child = spawn(program, args, { env, stdio: "ignore" });
    const kill = () => child.kill("SIGKILL");
    process.once("exit", kill);
    child.once("close", () => process.off("exit", kill));
    this.#child = child;
    await this.proxy.setOutage(undefined);
    await until("MinIO to start", () => {
      if (child.exitCode !== null) throw new Error(`MinIO exited with ${child.exitCode}`);
      return fetch(`${this.endpoint}/minio/health/cluster`, { method: "HEAD" }).then(
        ({ ok }) => ok,
        () => false,
      );
    });
  }

  async kill(): Promise<void> {
    const child = this.#child;
    if (child?.kill("SIGKILL")) await once(child, "close");
    this.proxy.cutConnections();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    await this.proxy.setOutage("refuses");
  }
}
