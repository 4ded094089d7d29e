import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type Server } from "node:http";
import { Agent, request } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { freePort, Program } from "../../../harness/index.ts";

const readyMs = 60_000;

export interface Answer {
  readonly status: number;
  // biome-ignore lint/suspicious/noExplicitAny: an object of Kubernetes, of whichever kind
  readonly body: any;
}

/** A Kubernetes API server for custom resources, backed by nodes that serve the etcd API. */
export class ApiServer implements AsyncDisposable {
  readonly #process: Program;
  readonly #core: Server;
  readonly #port: number;
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 32, rejectUnauthorized: false });

  private constructor(process: Program, core: Server, port: number) {
    this.#process = process;
    this.#core = core;
    this.#port = port;
  }

  /** A paginated list must finish within `compactEveryMs`, or its revision gets compacted. */
  static async start(
    program: string,
    folder: string,
    members: readonly string[],
    compactEveryMs: number,
  ): Promise<ApiServer> {
    const core = await startStubCoreServer();
    const settings = join(folder, "core.yaml");
    writeFileSync(settings, kubeconfig((core.address() as AddressInfo).port));
    const port = await freePort();
    const child = new Program([
      program,
      `--etcd-servers=${members.map((address) => `http://${address}`).join(",")}`,
      `--etcd-compaction-interval=${compactEveryMs}ms`,
      ...["--bind-address=127.0.0.1", `--secure-port=${port}`, `--cert-dir=${folder}`],
      ...["--kubeconfig", "--authentication-kubeconfig", "--authorization-kubeconfig"].map(
        (flag) => `${flag}=${settings}`,
      ),
      ...["--authentication-skip-lookup", "--enable-priority-and-fairness=false"],
    ]);
    const server = new ApiServer(child, core, port);
    try {
      await server.until(readyMs, async () => (await server.ask("GET", "/readyz")).status === 200);
    } catch (cause) {
      await server[Symbol.asyncDispose]();
      throw new Error(`the API server is not ready:\n${child.output}`, { cause });
    }
    return server;
  }

  get output(): string {
    return this.#process.output;
  }

  async ask(method: string, path: string, body?: object): Promise<Answer> {
    const response = await this.#send(method, path, body);
    let text = "";
    for await (const part of response.setEncoding("utf8")) text += part;
    const isJson = response.headers["content-type"]?.startsWith("application/json") === true;
    return { status: response.statusCode ?? 0, body: isJson ? JSON.parse(text) : text };
  }

  /** Yields the JSON lines of a streaming response. */
  async *follow(path: string): AsyncGenerator<Answer["body"]> {
    const response = await this.#send("GET", path);
    for await (const line of createInterface({ input: response })) yield JSON.parse(line);
  }

  /** Polls until the condition holds. A failed call counts as false. */
  async until(withinMs: number, condition: () => Promise<boolean>): Promise<void> {
    const endMs = performance.now() + withinMs;
    while (!(await condition().catch(() => false))) {
      if (this.#process.hasEnded || performance.now() > endMs) {
        throw new Error(`timed out after ${withinMs} ms:\n${this.output}`);
      }
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#agent.destroy();
    await this.#process.kill();
    this.#core.close();
    this.#core.closeAllConnections();
  }

  #send(method: string, path: string, body?: object): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      const options = { host: "127.0.0.1", port: this.#port, agent: this.#agent, method, path };
      const headers = { accept: "application/json", "content-type": "application/json" };
      const sent = request({ ...options, headers }, resolve);
      sent.once("error", reject);
      sent.end(body === undefined ? undefined : JSON.stringify(body));
    });
  }
}

/** A stub of the core API server that authorizes every request and has no resources. */
async function startStubCoreServer(): Promise<Server> {
  const server = createServer(async (call, answer) => {
    let text = "";
    for await (const part of call.setEncoding("utf8")) text += part;
    const isReview = call.url?.includes("subjectaccessreviews") === true;
    const list = { metadata: { resourceVersion: "1" }, items: [] };
    const body = isReview ? { ...JSON.parse(text), status: { allowed: true } } : list;
    answer.writeHead(isReview ? 201 : 200, { "content-type": "application/json" });
    answer.end(JSON.stringify(body));
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  return server;
}

function kubeconfig(port: number): string {
  return JSON.stringify({
    apiVersion: "v1",
    kind: "Config",
    clusters: [{ name: "core", cluster: { server: `http://127.0.0.1:${port}` } }],
    users: [{ name: "user", user: {} }],
    contexts: [{ name: "here", context: { cluster: "core", user: "user" } }],
    "current-context": "here",
  });
}
