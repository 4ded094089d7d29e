import { type Command, Option } from "commander";
import { EngineError } from "../base/errors.ts";
import type { CredentialOptions } from "../client/connections/credentials.ts";
import { type FileFormat, parseUserFile, readUserFile } from "../platform/user-files/user-file.ts";
import { userSecret } from "../platform/user-files/user-text.ts";
import { askSecret, canAsk } from "./ask-secret.ts";
import { accessToken } from "./held/token-variables.ts";

/** Credential flags. Secrets come from files or environment variables, never from arguments. */
export interface CredentialCommandOptions {
  readonly user?: string;
  readonly passwordFile?: string;
  readonly tokenFile?: string;
}

export function addCredentialOptions(command: Command): Command {
  return command
    .addOption(
      new Option("-u, --user <name>", "user name, if the cluster requires authentication").env(
        "D_ENGINE_USER",
      ),
    )
    .addOption(
      new Option(
        "--password-file <path>",
        "file containing the password (default: D_ENGINE_PASSWORD, or an interactive prompt)",
      ).env("D_ENGINE_PASSWORD_FILE"),
    )
    .addOption(
      new Option(
        "--token-file <path>",
        "file containing an access token, used instead of --user (default: D_ENGINE_TOKEN)",
      )
        .env("D_ENGINE_TOKEN_FILE")
        .conflicts(["user", "passwordFile"]),
    );
}

/** @throws EngineError `INVALID_REQUEST` if a file is unreadable or the user has no password */
export async function readCredentials(
  options: CredentialCommandOptions,
): Promise<CredentialOptions> {
  const { user, passwordFile, tokenFile } = options;
  if (tokenFile !== undefined) return { token: await readSecret(tokenFile) };
  if (user === undefined) {
    const token = accessToken(process.env);
    return token === undefined ? {} : { token };
  }
  return { user, password: await passwordOf(user, passwordFile) };
}

/**
 * Reads a secret from the first line of a file.
 *
 * @throws EngineError `INVALID_REQUEST` if the file is unreadable or its first line is empty
 */
export async function readSecret(path: string): Promise<string> {
  const secret = await readUserFile(path, secretFile);
  if (secret !== "") return secret;
  const message = `the first line of ${path} is empty; put the password or token there`;
  throw new EngineError("INVALID_REQUEST", message);
}

/** Returns the first line of `bytes`. `source` names their origin in error messages. */
export function secretOf(bytes: Uint8Array, source: string): string {
  return parseUserFile(bytes, secretFile, source);
}

const secretFile: FileFormat<string> = {
  what: "a file with the password or token in its first line",
  bytesMax: 16 * 1024 * 1024,
  parse: userSecret,
};

async function passwordOf(user: string, file: string | undefined): Promise<string> {
  if (file !== undefined) return await readSecret(file);
  const { D_ENGINE_PASSWORD: password } = process.env;
  if (password !== undefined && password !== "") return password;
  if (canAsk()) return await askSecret(`password for ${user}: `);
  throw new EngineError(
    "INVALID_REQUEST",
    `user ${user} needs a password: pass --password-file or set D_ENGINE_PASSWORD`,
  );
}
