import { readFile } from "node:fs/promises";
import type { ClientTls, ConnectOptions } from "@d-engine/client";
import { userPem } from "@d-engine/client/internal";
import { EngineError } from "@d-engine/core";
import { type Command, Option } from "commander";

/** TLS flags of a command. Certificates and keys are paths to PEM files. */
export interface TlsCommandOptions {
  readonly tls?: boolean;
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly serverName?: string;
}

export function addTlsOptions(command: Command): Command {
  return command
    .addOption(new Option("--tls", "use TLS with the default CAs of Node.js").env("D_ENGINE_TLS"))
    .addOption(
      new Option("--ca <file>", "CA certificate to trust (enables TLS)").env("D_ENGINE_CA"),
    )
    .addOption(
      new Option("--cert <file>", "client certificate, if the nodes require one").env(
        "D_ENGINE_CERT",
      ),
    )
    .addOption(
      new Option("--key <file>", "private key for the client certificate").env("D_ENGINE_KEY"),
    )
    .addOption(
      new Option("--server-name <name>", "host name expected in the nodes' certificates").env(
        "D_ENGINE_SERVER_NAME",
      ),
    );
}

/** @throws EngineError `INVALID_REQUEST` if a file cannot be read */
export async function readTls(options: TlsCommandOptions): Promise<Pick<ConnectOptions, "tls">> {
  const { tls, serverName } = options;
  const files = { ca: options.ca, cert: options.cert, key: options.key };
  const isAsked = [tls, serverName, ...Object.values(files)].some(
    (value) => value !== undefined && value !== false,
  );
  if (!isAsked) return {};
  const read: { -readonly [K in "ca" | "cert" | "key"]?: Buffer } = {};
  for (const [name, path] of Object.entries(files)) {
    if (path !== undefined) read[name as "ca" | "cert" | "key"] = await readPem(name, path);
  }
  const given: ClientTls = { ...read, ...(serverName === undefined ? {} : { serverName }) };
  return { tls: given };
}

async function readPem(name: string, path: string): Promise<Buffer> {
  try {
    return Buffer.from(userPem(await readFile(path)));
  } catch (cause) {
    const { code = "unknown error" } = cause as NodeJS.ErrnoException;
    throw new EngineError("INVALID_REQUEST", `cannot read --${name} ${path}: ${code}`, { cause });
  }
}
