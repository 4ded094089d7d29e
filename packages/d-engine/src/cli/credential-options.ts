import { readFile } from "node:fs/promises";
import type { CredentialOptions } from "@d-engine/client";
import { userSecret } from "@d-engine/client/internal";
import { EngineError } from "@d-engine/core";
import { type Command, Option } from "commander";
import { askSecret, canAsk } from "./ask-secret.js";
import { accessToken } from "./held/token-variables.js";

/** Who a command is from, without what is secret: that stands in files and variables. */
export interface CredentialCommandOptions {
  readonly user?: string;
  readonly passwordFile?: string;
  readonly tokenFile?: string;
}

export function addCredentialOptions(command: Command): Command {
  return command
    .addOption(
      new Option("-u, --user <name>", "user name, if the cluster requires one").env(
        "D_ENGINE_USER",
      ),
    )
    .addOption(
      new Option(
        "--password-file <path>",
        "file with the user's password (or D_ENGINE_PASSWORD; prompted for at a terminal)",
      ).env("D_ENGINE_PASSWORD_FILE"),
    )
    .addOption(
      new Option("--token-file <path>", "file with a token, instead of a user (or D_ENGINE_TOKEN)")
        .env("D_ENGINE_TOKEN_FILE")
        .conflicts(["user", "passwordFile"]),
    );
}

/** @throws EngineError `INVALID_REQUEST` for a file that cannot be read, and a user without password */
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
 * The first line of a file.
 *
 * @throws EngineError `INVALID_REQUEST` for one that cannot be read or has nothing in its first line
 */
export async function readSecret(path: string): Promise<string> {
  let bytes: Uint8Array;
  try {
    bytes = await readFile(path);
  } catch (cause) {
    const { code = "it cannot be read" } = cause as { code?: string };
    throw new EngineError("INVALID_REQUEST", `cannot read ${path}: ${code}`, { cause });
  }
  const secret = secretOf(bytes, path);
  if (secret !== "") return secret;
  throw new EngineError("INVALID_REQUEST", `${path} has nothing in its first line`);
}

/** The first line of what was read from `source`. */
export function secretOf(bytes: Uint8Array, source: string): string {
  try {
    return userSecret(bytes);
  } catch (cause) {
    // What is wrong with a secret is told without a part of it.
    const { message } = cause as Error;
    throw new EngineError("INVALID_REQUEST", `cannot read ${source}: ${message}`, { cause });
  }
}

async function passwordOf(user: string, file: string | undefined): Promise<string> {
  if (file !== undefined) return await readSecret(file);
  const { D_ENGINE_PASSWORD: password } = process.env;
  if (password !== undefined && password !== "") return password;
  if (canAsk()) return await askSecret(`password of ${user}: `);
  throw new EngineError(
    "INVALID_REQUEST",
    `user ${user} needs a password: give --password-file, or set D_ENGINE_PASSWORD`,
  );
}
