import { type Program, startMinio } from "../../../harness/index.ts";
import { OutageProxy } from "./outage-proxy.ts";

/** A MinIO server on loopback with a bucket called `bucket`, and a proxy in front of it. */
export class ProxiedMinio implements AsyncDisposable {
  readonly proxy: OutageProxy;
  readonly #folder: string;
  readonly #port: number;
  #server: Program | undefined;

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
    await this.proxy.setOutage(undefined);
    this.#server = await startMinio(this.#folder, this.#port);
  }

  async kill(): Promise<void> {
    await this.#server?.kill();
    this.proxy.cutConnections();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    await this.proxy.setOutage("refuses");
  }
}
