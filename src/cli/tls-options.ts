import { type Command, Option } from "commander";
import { EngineError } from "../base/errors.ts";
import type { ConnectOptions } from "../client/connections/connect-options.ts";
import { CERTIFICATE_FILE, KEY_FILE } from "../platform/user-files/pem-formats.ts";
import { type FileFormat, readUserFile } from "../platform/user-files/user-file.ts";
import type { ClientTls } from "../wire/rpc/client/client-tls.ts";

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

/** The names of the files in errors, for a command that does not take them as `--ca` and so on. */
type FileNames = Readonly<Partial<Record<"ca" | "cert" | "key", string>>>;

/** @throws EngineError `INVALID_REQUEST`, naming a file that is unreadable or malformed */
export async function readTls(
  options: TlsCommandOptions,
  names: FileNames = {},
): Promise<Pick<ConnectOptions, "tls">> {
  const { tls, serverName } = options;
  const isAsked = [tls, serverName, options.ca, options.cert, options.key].some(
    (value) => value !== undefined && value !== false,
  );
  if (!isAsked) return {};
  const nameOf = (file: keyof FileNames) => `${names[file] ?? `--${file}`} ${options[file]}`;
  const read = async <T>(file: keyof FileNames, format: FileFormat<T>) => {
    const path = options[file];
    return path === undefined ? undefined : await readUserFile(path, format, nameOf(file));
  };
  const ca = await read("ca", CERTIFICATE_FILE);
  const cert = await read("cert", CERTIFICATE_FILE);
  const key = await read("key", KEY_FILE);
  if (cert && key && !cert.first.checkPrivateKey(key.key)) {
    const message = `${nameOf("key")} does not match ${nameOf("cert")}; use a matching certificate and key`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  const given: ClientTls = { ca: ca?.pem, cert: cert?.pem, key: key?.pem, serverName };
  return { tls: given };
}
