import { mkdtempSync, rmSync } from "node:fs";
import { request as requestHttp } from "node:http";
import { type RequestOptions, request as requestHttps } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { planNode } from "../../../src/cli/etcd/serve/plan-node.ts";
import { readFlags } from "../../../src/cli/etcd/serve/read-flags.ts";
import { nodeChannel } from "../../../src/client/connections/default-ports.ts";
import type { ClientTls } from "../../../src/client/index.ts";
import type { Environment } from "../../../src/host/config/environment.ts";
import { StandaloneEngine } from "../../../src/host/standalone-engine.ts";
import { Cluster } from "../../../src/wire/proto/etcd.ts";
import { tlsSourceOf } from "../../../src/wire/rpc/client/client-tls.ts";
import { freePort } from "../../../tools/harness/index.ts";
import { EtcdChannel } from "../../etcd/etcd-channel.ts";
import { reportsSlowLoop } from "../busy-machine.ts";

/** A temporary folder, and everything that a test of `etcd serve` has to close. */
export class ServeBed implements AsyncDisposable {
  readonly folder = mkdtempSync(join(tmpdir(), "etcd-serve-"));
  /** The warnings of all nodes, except those about the machine's speed. */
  readonly warnings: string[] = [];
  /** Their other log lines. */
  readonly notes: string[] = [];
  readonly #releases: (() => unknown)[] = [];

  readonly logger = {
    info: (line: string): void => void this.notes.push(line),
    warn: (line: string): void =>
      void (reportsSlowLoop(line) ? this.notes : this.warnings).push(line),
    error: (line: string): void => void this.warnings.push(line),
  };

  readonly defer = (release: () => unknown): void => void this.#releases.push(release);

  /** Returns the engine's configuration for a command line. */
  async plan(args: readonly string[], environment: Environment = {}) {
    const request = readFlags(args, environment);
    if (request.kind !== "serve") throw new Error(`the flags ask for ${request.kind}`);
    this.warnings.push(...request.warnings);
    const { logger } = this;
    const { signal } = new AbortController();
    const setup = { flags: request.flags, environment, logger, signal, defer: this.defer };
    return (await planNode(setup)).config;
  }

  /** Starts a node in this process. */
  async start(args: readonly string[]): Promise<StandaloneEngine> {
    const server = await StandaloneEngine.start(await this.plan(args));
    this.defer(() => server.close());
    return server;
  }

  /** Picks free ports for a member, and returns its URLs and the flags that set them. */
  async member(name: string, { client = "http", peer = "http" } = {}) {
    const clientUrl = `${client}://127.0.0.1:${await freePort()}`;
    const peerUrl = `${peer}://127.0.0.1:${await freePort()}`;
    const flags = [
      ...[`--name=${name}`, `--data-dir=${join(this.folder, name)}`],
      ...[`--listen-client-urls=${clientUrl}`, `--advertise-client-urls=${clientUrl}`],
      ...[`--listen-peer-urls=${peerUrl}`, `--initial-advertise-peer-urls=${peerUrl}`],
    ];
    return { name, clientUrl, peerUrl, flags };
  }

  /** Opens a gRPC connection. */
  grpc(url: string, tls?: ClientTls): EtcdChannel {
    const address = url.replace(/^https?:\/\//, "").replace("unix://", "unix:");
    const channel = nodeChannel(address, { answerBytesMax: -1, tls: tlsSourceOf(tls) });
    this.defer(() => channel.close());
    return new EtcdChannel(channel);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#releases.map((release) => release()));
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Lists the members as `name peerURLs clientURLs`, sorted. */
export async function memberLines(channel: EtcdChannel): Promise<unknown> {
  const result = await channel.ask(Cluster.method.memberList, {});
  if (!("answer" in result)) return result;
  return result.answer.members
    .map(({ name, peerURLs, clientURLs, isLearner }) => {
      return `${name} ${peerURLs} ${clientURLs}${isLearner ? " learner" : ""}`;
    })
    .sort();
}

/** Resolves to the status and body of an HTTP/1.1 request, or to status 0 if it fails. */
export function http(
  url: string,
  { body, ...options }: RequestOptions & { readonly body?: string } = {},
): Promise<{ status: number; body: string; origin?: string | undefined }> {
  return new Promise((resolve) => {
    const method = body === undefined ? "GET" : "POST";
    const send = url.startsWith("https") ? requestHttps : requestHttp;
    send(url, { method, agent: false, ...options }, async (response) => {
      const origin = response.headers["access-control-allow-origin"];
      resolve({
        status: response.statusCode ?? 0,
        body: (await response.toArray()).join(""),
        origin,
      });
    })
      .on("error", (error) => resolve({ status: 0, body: error.message }))
      .end(body);
  });
}

export const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
