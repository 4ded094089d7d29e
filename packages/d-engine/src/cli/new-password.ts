import { EngineError } from "@d-engine/core";
import { askSecret, canAsk } from "./ask-secret.js";
import type { CliIo } from "./cli-io.js";
import { readSecret, secretOf } from "./credential-options.js";

export interface NewPasswordOptions {
  readonly newPasswordFile?: string;
}

/** Reads a new password from a file, an interactive prompt, or the first line of stdin. */
export async function readNewPassword(
  user: string,
  { newPasswordFile }: NewPasswordOptions,
  io: CliIo,
): Promise<string> {
  if (newPasswordFile !== undefined) return await readSecret(newPasswordFile);
  if (!canAsk()) {
    const input = await io.readStdin(inputBytesMax);
    const line = secretOf(input, "standard input");
    if (line !== "") return line;
    throw new EngineError(
      "INVALID_REQUEST",
      "no password provided: write it to standard input or pass --new-password-file",
    );
  }
  const password = await askSecret(`new password for ${user}: `);
  const again = await askSecret("repeat the password: ");
  if (password === again && password !== "") return password;
  throw new EngineError("INVALID_REQUEST", "the passwords do not match or are empty");
}

const inputBytesMax = 4_096;
