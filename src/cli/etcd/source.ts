import { existsSync } from "node:fs";
import { EngineError } from "../../base/errors.ts";
import { nodeChannel } from "../../client/connections/default-ports.ts";
import type { EtcdClientSetup } from "../../etcd/index.ts";
import type { NodeChannel } from "../../wire/rpc/call-types.ts";
import { tlsSourceOf } from "../../wire/rpc/client/client-tls.ts";
import { parseEndpoints } from "../../wire/rpc/endpoints.ts";
import { askSecret, canAsk } from "../ask-secret.ts";
import { readTls } from "../tls-options.ts";

/** Options for connecting to etcd, named as in etcdctl. */
export interface SourceOptions {
  readonly from: string;
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
  /** `name` or `name:password`. */
  readonly user?: string;
  readonly password?: string;
}

/** The source of an import: a file or a running etcd. */
export type Source =
  | { readonly kind: "file"; readonly path: string }
  | {
      readonly kind: "etcd";
      readonly endpoints: readonly string[];
      readonly openChannel: (endpoint: string) => NodeChannel;
      readonly user: EtcdClientSetup["user"];
    };

/** @throws EngineError `INVALID_REQUEST` if `--from` is neither a file nor an address */
export async function sourceOf(options: SourceOptions): Promise<Source> {
  const { from, cacert, cert, key } = options;
  if (existsSync(from)) return { kind: "file", path: from };
  const urls = from.split(",").map((url) => url.trim());
  const isSecure = urls.some((url) => url.startsWith("https://"));
  let endpoints: readonly string[];
  try {
    endpoints = parseEndpoints(urls.map((url) => url.replace(/^https:\/\//, "")));
  } catch (cause) {
    const message = `--from ${from} is neither a file nor an etcd address such as http://10.0.0.9:2379`;
    throw new EngineError("INVALID_REQUEST", message, { cause });
  }
  const files = { ...(cacert && { ca: cacert }), ...(cert && { cert }), ...(key && { key }) };
  const { tls } = await readTls({ tls: isSecure, ...files }, { ca: "--cacert" });
  return { kind: "etcd", endpoints, openChannel: opener(tls), user: await userOf(options) };
}

/** Parses `--user` as etcdctl does: only the password may contain a colon. */
async function userOf({ user, password }: SourceOptions): Promise<EtcdClientSetup["user"]> {
  if (user === undefined) return undefined;
  if (password !== undefined) return { name: user, password };
  const [, name = user, given] = /^([^:]*):(.*)$/s.exec(user) ?? [];
  if (given !== undefined) return { name, password: given };
  if (canAsk()) return { name, password: await askSecret(`password for etcd user ${name}: `) };
  const message = `etcd user ${name} needs a password: pass --password or set ETCDCTL_PASSWORD`;
  throw new EngineError("INVALID_REQUEST", message);
}

/** Returns a factory for channels with no limit on response size. */
export function opener(tls: Parameters<typeof tlsSourceOf>[0]): (endpoint: string) => NodeChannel {
  const source = tlsSourceOf(tls);
  return (endpoint) => nodeChannel(endpoint, { answerBytesMax: -1, tls: source });
}
