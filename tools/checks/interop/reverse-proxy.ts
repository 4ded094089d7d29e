import { mkdirSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { delimiter, join } from "node:path";
import { freePort, Program } from "../../harness/index.ts";

export type ProxyProgram = "nginx" | "haproxy";

/** Debian installs both programs in /usr/sbin, which only root has on PATH. */
export const PROXY_PATH = [process.env.PATH, "/usr/sbin"].join(delimiter);

/** nginx or HAProxy with default limits and timeouts, balancing gRPC calls across nodes. */
export class ReverseProxy implements AsyncDisposable {
  readonly address: string;
  readonly #server: Program;

  private constructor(address: string, server: Program) {
    this.address = address;
    this.#server = server;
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
    const server = new Program([program, ...args], { env: { PATH: PROXY_PATH } });
    return new ReverseProxy(address, await server.untilServing(() => acceptsConnections(port)));
  }

  /** The tail of the proxy's error log. */
  get log(): string {
    return this.#server.stderr;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.kill();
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
