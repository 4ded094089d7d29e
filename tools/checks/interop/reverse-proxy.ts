import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { delimiter, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { freePort } from "@d-engine/harness";

export type ProxyProgram = "nginx" | "haproxy";

/** Debian installs both programs in /usr/sbin, which only root has on PATH. */
export const PROXY_PATH = [process.env.PATH, "/usr/sbin"].join(delimiter);

const startTimeoutMs = 15_000;

/** nginx or HAProxy with default limits and timeouts, balancing gRPC calls across nodes. */
export class ReverseProxy implements AsyncDisposable {
  readonly address: string;
  readonly #child: ChildProcess;
  readonly #closed: Promise<unknown>;
  #log = "";

  private constructor(address: string, child: ChildProcess) {
    this.address = address;
    this.#child = child;
    this.#closed = once(child, "close");
    child.stderr?.on("data", (text) => {
      this.#log = `${this.#log}${text}`.slice(-100_000);
    });
  }

  /** Resolves when the proxy accepts connections. */
  static async start(
    program: ProxyProgram,
    folder: string,
    nodes: readonly string[],
  ): Promise<ReverseProxy> {
    const port = await freePort();
    const address = `127.0.0.1:${port}`;
    const file = join(folder, `${program}.conf`);
    mkdirSync(folder, { recursive: true });
    const isNginx = program === "nginx";
    writeFileSync(
      file,
      isNginx ? nginxConfig(address, nodes, folder) : haproxyConfig(address, nodes),
    );
    const args = isNginx ? ["-e", "stderr", "-c", file] : ["-db", "-f", file];
    const env = { PATH: PROXY_PATH };
    const child = spawn(program, args, { env, stdio: ["ignore", "ignore", "pipe"] });
    const proxy = new ReverseProxy(address, child);
    const deadlineMs = performance.now() + startTimeoutMs;
    while (!(await acceptsConnections(port))) {
      if (child.exitCode !== null || performance.now() > deadlineMs) {
        await proxy[Symbol.asyncDispose]();
        throw new Error(`${program} did not start:\n${proxy.log}`);
      }
      await delay(20);
    }
    return proxy;
  }

  /** The tail of the proxy's error log. */
  get log(): string {
    return this.#log;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#closed;
  }
}

function nginxConfig(address: string, nodes: readonly string[], folder: string): string {
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
  return `
    daemon off; master_process off; pid ${folder}/pid; error_log stderr;
    events {}
    http {
      access_log off;
      ${temporary.map((name) => `${name}_temp_path ${folder}/${name};`).join("\n")}
      upstream d_engine { ${nodes.map((node) => `server ${node};`).join(" ")} }
      server {
        listen ${address} http2;
        location / { grpc_pass grpc://d_engine; }
      }
    }
  `;
}

/** Uses the timeouts from Debian's haproxy.cfg. */
function haproxyConfig(address: string, nodes: readonly string[]): string {
  return `
    global
      maxconn 256
    defaults
      mode http
      timeout connect 5000
      timeout client 50000
      timeout server 50000
    listen d_engine
      bind ${address} proto h2
      ${nodes.map((node, at) => `server node${at + 1} ${node} proto h2 check`).join("\n")}
`;
}

function acceptsConnections(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1", () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", () => resolve(false));
  });
}
