import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { nodeClock } from "@d-engine/server";
import { vi } from "vitest";
import { S3Client } from "../../server/src/backups/s3/s3-client.js";
import { freePort } from "../../server/test/free-port.js";
import { ended } from "./shared-processes.js";

/** Where `.ci/run` installs SeaweedFS. */
const installed = join(import.meta.dirname, "../../../.tmp/seaweedfs/bin/weed");
const weed = existsSync(installed) ? installed : "weed";

export const hasSeaweed = spawnSync(weed, ["version"]).status === 0;

const [accessKey, secretKey] = ["AKIDOFTHETEST", "secret/of+the=test"];

/** The S3 server of SeaweedFS on loopback, behind a proxy that can hold requests back. */
export class SeaweedServer implements AsyncDisposable {
  /** Requests for which this returns `true` never reach the server. */
  holds: (request: IncomingMessage) => boolean = () => false;
  readonly #folder: string;
  readonly #ports: readonly number[];
  readonly #proxy = createServer((incoming, response) => {
    if (this.holds(incoming)) return;
    const { method, url: path, headers } = incoming;
    const options = {
      host: "127.0.0.1",
      port: this.#ports[1],
      method,
      path,
      headers,
      agent: false,
    };
    const outgoing = request(options, (reply) => {
      pipeline(reply, response.writeHead(reply.statusCode!, reply.headers), () => undefined);
    });
    incoming.pipe(outgoing).on("error", () => response.destroy());
  });
  #child: ChildProcess | undefined;

  private constructor(folder: string, ports: readonly number[]) {
    this.#folder = folder;
    this.#ports = ports;
  }

  /** Returns a server that keeps its files in `folder`. Call `start` next. */
  static async in(folder: string): Promise<SeaweedServer> {
    const ports: number[] = [];
    while (ports.length < 9) ports.push(await freePort());
    const server = new SeaweedServer(folder, ports);
    await once(server.#proxy.listen(ports[0], "127.0.0.1"), "listening");
    const identity = { name: "test", credentials: [{ accessKey, secretKey }], actions: ["Admin"] };
    writeFileSync(join(folder, "s3.json"), JSON.stringify({ identities: [identity] }));
    return server;
  }

  get variables(): Readonly<Record<string, string>> {
    return {
      AWS_ENDPOINT_URL_S3: `http://127.0.0.1:${this.#ports[0]}`,
      AWS_ACCESS_KEY_ID: accessKey,
      AWS_SECRET_ACCESS_KEY: secretKey,
      AWS_SESSION_TOKEN: "",
      AWS_REGION: "us-east-1",
    };
  }

  /** A client of the bucket called `bucket`. */
  get client(): S3Client {
    const { signal } = new AbortController();
    return new S3Client("bucket", {
      endpoint: "",
      variables: this.variables,
      clock: nodeClock,
      signal,
    });
  }

  async start(): Promise<void> {
    const ports = ["s3", "master", "volume", "filer"].flatMap((part, at) => [
      `-${part}.port=${this.#ports[1 + 2 * at]}`,
      `-${part}.port.grpc=${this.#ports[2 + 2 * at]}`,
    ]);
    const flags =
      "server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.peers=none -master.telemetry=false " +
      "-master.volumeSizeLimitMB=64 -volume.max=50 -volume.minFreeSpace=0 -filer.localSocket=filer.sock " +
      "-s3 -s3.config=s3.json -s3.port.iceberg=0 -s3.localSocket=s3.sock";
    this.#child = spawn(weed, [...flags.split(" "), ...ports], {
      cwd: this.#folder,
      stdio: "ignore",
    });
    const isUp = async () => {
      await this.client.tryOnce({ method: "PUT", key: "" });
      return await this.client.tryOnce({ method: "GET", key: "", query: { "list-type": "2" } });
    };
    await vi.waitUntil(isUp, { timeout: 60_000 });
  }

  async kill(): Promise<void> {
    if (this.#child !== undefined) await ended(this.#child, "SIGKILL");
    this.#proxy.closeAllConnections();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    this.#proxy.close();
  }
}
