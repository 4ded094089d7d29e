import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createServer, type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { nodeClock } from "@d-engine/server";
import { vi } from "vitest";
import { S3Client } from "../../server/src/backups/s3/s3-client.js";
import { freePort } from "../../server/test/free-port.js";
import { ended } from "./shared-processes.js";

/** Where `.ci/run` installs MinIO. */
const installed = join(import.meta.dirname, "../../../.tmp/minio/bin/minio");
const minio = existsSync(installed) ? installed : "minio";

export const hasMinio = spawnSync(minio, ["--version"]).status === 0;

const [accessKey, secretKey] = ["AKIDOFTHETEST", "secret/of+the=test"];

/** A MinIO server on loopback, behind a proxy that can hold requests back. */
export class MinioServer implements AsyncDisposable {
  /** Requests for which this returns `true` never reach the server. */
  holds: (request: IncomingMessage) => boolean = () => false;
  readonly #folder: string;
  readonly #port: number;
  readonly #proxyPort: number;
  readonly #proxy = createServer((incoming, response) => {
    if (this.holds(incoming)) return;
    const { method, url: path, headers } = incoming;
    const options = {
      host: "127.0.0.1",
      port: this.#port,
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

  private constructor(folder: string, port: number, proxyPort: number) {
    this.#folder = folder;
    this.#port = port;
    this.#proxyPort = proxyPort;
  }

  /** Returns a server that keeps its files in `folder`. Call `start` next. */
  static async in(folder: string): Promise<MinioServer> {
    const server = new MinioServer(folder, await freePort(), await freePort());
    await once(server.#proxy.listen(server.#proxyPort, "127.0.0.1"), "listening");
    return server;
  }

  get variables(): Readonly<Record<string, string>> {
    return {
      AWS_ENDPOINT_URL_S3: `http://127.0.0.1:${this.#proxyPort}`,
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
    const env = {
      HOME: this.#folder,
      MINIO_ROOT_USER: accessKey,
      MINIO_ROOT_PASSWORD: secretKey,
      MINIO_BROWSER: "off",
      // Otherwise it asks the internet for a newer version.
      MINIO_UPDATE: "off",
      PATH: process.env.PATH,
    };
    const args = ["server", join(this.#folder, "minio"), "--address", `127.0.0.1:${this.#port}`];
    this.#child = spawn(minio, args, { env, stdio: "ignore" });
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
