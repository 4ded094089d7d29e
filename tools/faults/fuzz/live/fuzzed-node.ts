import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freeAddresses, NodeProcess } from "../../../harness/index.ts";

/** V8 aborts the node above `heapMiB`. The resident limit also covers buffers. */
const heapMiB = 192;
const residentMiBMax = 448;
const requestTimeoutMs = 10_000;

/** A standalone node process with a memory cap, the etcd API, the console and authentication. */
export class FuzzedNode implements AsyncDisposable {
  readonly address: string;
  readonly adminAddress: string;
  /** Login tokens: `root` may do everything, `writer` may only read and write keys. */
  tokens = { root: "", writer: "" };
  residentMiBPeak = 0;
  readonly #directory: string;
  readonly #process: NodeProcess;

  private constructor(directory: string, address: string, adminAddress: string) {
    this.address = address;
    this.adminAddress = adminAddress;
    this.#directory = directory;
    const ports = ["--listen", address, "--admin-listen", adminAddress];
    const flags = [...ports, "--data-dir", directory, "--etcd", "true", "--console", "full"];
    const execArgs = [`--max-old-space-size=${heapMiB}`];
    this.#process = new NodeProcess(["start", ...flags], { execArgs });
  }

  static async start(): Promise<FuzzedNode> {
    const directory = await mkdtemp(join(tmpdir(), "fuzz-node-"));
    const [address, adminAddress] = await freeAddresses(2);
    const node = new FuzzedNode(directory, address!, adminAddress!);
    try {
      await node.#process.ready();
      await node.#addUsers();
      return node;
    } catch (error) {
      await node[Symbol.asyncDispose]();
      throw error;
    }
  }

  get socketPath(): string {
    return join(this.#directory, "lock", "node");
  }

  /** @throws Error if the node has exited, has logged a bug, or does not serve a put */
  async check(): Promise<void> {
    const failure = await this.#post("kv/put", { key: btoa("alive"), value: "" }).then(
      () => undefined,
      (error: unknown) => error,
    );
    const log = this.#process.stderr;
    if (failure === undefined && !/because of a bug|D_ENGINE_BUG/.test(log)) return;
    const what = failure === undefined ? "the node logged a bug" : `a put failed: ${failure}`;
    throw new Error(`${what}\n${log.slice(-3_000)}`);
  }

  /**
   * Deletes the keys and leases created by valid inputs, so that only leaks can fill memory.
   *
   * @throws Error if the node exceeds its memory cap
   */
  async tidy(): Promise<void> {
    const metrics = await (await fetch(`http://${this.adminAddress}/metrics`)).text();
    const residentBytes = /^process_resident_memory_bytes\S* (\S+)/m.exec(metrics)?.[1];
    const residentMiB = Number(residentBytes) / 2 ** 20;
    if (!(residentMiB <= residentMiBMax)) throw new Error(`the node uses ${residentMiB} MiB`);
    this.residentMiBPeak = Math.max(this.residentMiBPeak, Math.round(residentMiB));
    const { leases = [] } = await this.#post("lease/leases", {});
    // Short leases may have expired meanwhile.
    await Promise.allSettled(
      (leases as object[]).map((lease) => this.#post("lease/revoke", lease)),
    );
    await this.#post("kv/deleterange", { key: "AA==", range_end: "AA==" });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process.kill("SIGKILL");
    await rm(this.#directory, { recursive: true });
  }

  async #addUsers(): Promise<void> {
    const names = ["root", "writer"] as const;
    for (const name of names) {
      await this.#post("auth/user/add", { name, password: name });
      await this.#post("auth/role/add", { name });
      await this.#post("auth/user/grant", { user: name, role: name });
    }
    const perm = { permType: "READWRITE", key: "AA==", range_end: "AA==" };
    await this.#post("auth/role/grant", { name: "writer", perm });
    await this.#post("auth/enable", {});
    await this.logIn();
  }

  /** Refreshes the tokens, which expire after an hour. */
  async logIn(): Promise<void> {
    for (const name of ["root", "writer"] as const) {
      const { token } = await this.#post("auth/authenticate", { name, password: name });
      this.tokens[name] = String(token);
    }
  }

  async #post(path: string, fields: object): Promise<Record<string, unknown>> {
    const response = await fetch(`http://${this.address}/v3/${path}`, {
      method: "POST",
      headers: this.tokens.root === "" ? {} : { authorization: this.tokens.root },
      body: JSON.stringify(fields),
      signal: AbortSignal.timeout(requestTimeoutMs),
    });
    if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
    return (await response.json()) as Record<string, unknown>;
  }
}
