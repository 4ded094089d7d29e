import { readFile } from "node:fs/promises";
import type { ClientTls, ConnectOptions } from "@d-engine/client";
import { userPem } from "@d-engine/client/internal";
import { EngineError } from "@d-engine/core";
import { type Command, Option } from "commander";

/** Whether and how a command encrypts, as files of PEM. */
export interface TlsCommandOptions {
  readonly tls?: boolean;
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly serverName?: string;
}

export function addTlsOptions(command: Command): Command {
  return command
    .addOption(
      new Option("--tls", "use TLS and trust the CAs that Node.js trusts").env("D_ENGINE_TLS"),
    )
    .addOption(
      new Option("--ca <file>", "CA certificate to trust (turns TLS on)").env("D_ENGINE_CA"),
    )
    .addOption(
      new Option("--cert <file>", "client certificate, if the nodes require one").env(
        "D_ENGINE_CERT",
      ),
    )
    .addOption(new Option("--key <file>", "key of the client certificate").env("D_ENGINE_KEY"))
    .addOption(
      new Option("--server-name <name>", "host name expected in the nodes' certificates").env(
        "D_ENGINE_SERVER_NAME",
      ),
    );
}

/** @throws EngineError `INVALID_REQUEST` for a file that cannot be read */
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
    const { code = "it cannot be read" } = cause as NodeJS.ErrnoException;
    throw new EngineError("INVALID_REQUEST", `cannot read --${name} ${path}: ${code}`, { cause });
  }
}
