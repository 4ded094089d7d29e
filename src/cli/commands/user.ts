import type { Command } from "commander";
import { EngineError } from "../../base/errors.ts";
import type { AuthUser } from "../../client/api/admin/auth-admin.ts";
import { askSecret, canAsk } from "../ask-secret.ts";
import type { CliIo } from "../cli-io.ts";
import { readSecret, secretOf } from "../credential-options.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import type { Finish } from "../finish.ts";
import { addRemoteOptions, type RemoteOptions, withAuth } from "../remote-options.ts";
import { authChanges } from "../run-auth.ts";
import { addUser, type NewUser } from "../users/add-user.ts";
import { addNamedTargets, collect, namedTargets } from "../users/named-targets.ts";

const EXAMPLES = `
Examples:
  d-engine user add alice
  d-engine user add mailer --queue mails --key-prefix sent/ --new-token-file mailer.token
  d-engine user add ci --no-password
  d-engine user create-token ci build > token
  d-engine user grant-role alice readers
  d-engine user passwd alice --new-password-file ./secret
  d-engine user list

With --queue and similar flags, "add" also creates a role with the user's name, which may read and
write what you have named.

In a terminal, you are prompted for the new password. Otherwise, it is read from standard input.`;

interface AddOptions extends RemoteOptions, NewPasswordOptions {
  readonly password: boolean;
  readonly keyPrefix?: readonly string[];
  readonly newTokenFile?: string;
}

export function addUserCommand(program: Command, io: CliIo, finish: Finish): void {
  const user = program.command("user").description("manage users, passwords and tokens");
  user.addHelpText("after", EXAMPLES);
  const command = (name: string, description: string): Command =>
    addRemoteOptions(user.command(name).description(description));
  const change = authChanges(io, finish);
  addNamedTargets(addNewPasswordOption(command("add", "add a user").argument("<name>")))
    .option(
      "--key-prefix <prefix>",
      "permission for the keys with this prefix; repeatable",
      collect,
    )
    .option("--new-token-file <path>", "save a token in this file instead of asking for a password")
    .option("--no-password", "create a user that can authenticate only with tokens")
    .action((name: string, options: AddOptions) =>
      change(options, `user ${name} added`, async (auth) =>
        addUser(auth, await newUserOf(name, options, io)),
      ),
    );
  command("delete", "delete a user and its tokens")
    .argument("<name>")
    .action((name: string, options: RemoteOptions) =>
      change(options, `user ${name} deleted`, (auth) => auth.deleteUser(name)),
    );
  addNewPasswordOption(command("passwd", "change a password").argument("<name>")).action(
    (name: string, options: RemoteOptions & NewPasswordOptions) =>
      change(options, `password of ${name} changed`, async (auth) =>
        auth.setPassword(name, await readNewPassword(name, options, io)),
      ),
  );
  command("grant-role", "grant a role to a user; the root role has all permissions")
    .argument("<user>")
    .argument("<role>")
    .action((name: string, role: string, options: RemoteOptions) =>
      change(options, `user ${name} has role ${role}`, (auth) => auth.grantRole(name, role)),
    );
  command("revoke-role", "revoke a role from a user")
    .argument("<user>")
    .argument("<role>")
    .action((name: string, role: string, options: RemoteOptions) =>
      change(options, `user ${name} has no role ${role}`, (auth) => auth.revokeRole(name, role)),
    );
  command("create-token", "create and print an access token, valid until you delete it")
    .argument("<user>")
    .argument("<token-name>")
    .action((name: string, id: string, options: RemoteOptions) =>
      finish("writes", options, async () => {
        const token = await withAuth(options, (auth) => auth.createToken(name, id));
        io.out(options.json ? `${JSON.stringify({ token })}\n` : `${token}\n`);
        return EXIT.ok;
      }),
    );
  command("delete-token", "delete a token")
    .argument("<user>")
    .argument("<token-name>")
    .action((name: string, id: string, options: RemoteOptions) =>
      change(options, `token ${id} of ${name} deleted`, (auth) => auth.deleteToken(name, id)),
    );
  command("list", "list the users").action((options: RemoteOptions) =>
    finish("reads", options, () => list(options, io)),
  );
  command("get", "show one user")
    .argument("<name>")
    .action((name: string, options: RemoteOptions) =>
      finish("reads", options, () => get(name, options, io)),
    );
}

async function newUserOf(name: string, options: AddOptions, io: CliIo): Promise<NewUser> {
  const { keyPrefix = [], newTokenFile: tokenFile, newPasswordFile } = options;
  // An unset shell variable must not grant every key.
  if (keyPrefix.includes("")) {
    const message = '--key-prefix is empty; to grant all keys, use "role grant-permission"';
    throw new EngineError("INVALID_REQUEST", message);
  }
  const targets = [...namedTargets(options), ...keyPrefix.map((prefix) => ({ prefix }))];
  const hasPassword =
    options.password && (tokenFile === undefined || newPasswordFile !== undefined);
  const password = hasPassword ? await readNewPassword(name, options, io) : undefined;
  return { name, password, targets, tokenFile };
}

function addNewPasswordOption(command: Command): Command {
  return command.option("--new-password-file <path>", "file containing the new password");
}

async function list(options: RemoteOptions, io: CliIo): Promise<ExitCode> {
  const { users } = await withAuth(options, (auth) => auth.describe());
  if (options.json) io.out(`${JSON.stringify({ users })}\n`);
  else for (const user of users) io.out(`${lineOf(user)}\n`);
  return EXIT.ok;
}

async function get(name: string, options: RemoteOptions, io: CliIo): Promise<ExitCode> {
  const { users } = await withAuth(options, (auth) => auth.describe());
  const user = users.find((one) => one.name === name);
  if (user === undefined) {
    throw new EngineError(
      "INVALID_REQUEST",
      `user ${JSON.stringify(name)} does not exist or is not visible to you`,
    );
  }
  io.out(options.json ? `${JSON.stringify(user)}\n` : `${lineOf(user)}\n`);
  return EXIT.ok;
}

function lineOf({ name, roles, tokens, hasPassword }: AuthUser): string {
  const parts = [
    name,
    roles.length === 0 ? "no roles" : `roles ${roles.join(", ")}`,
    hasPassword ? "password" : "no password",
    ...(tokens.length === 0 ? [] : [`tokens ${tokens.join(", ")}`]),
  ];
  return parts.join("\t");
}

interface NewPasswordOptions {
  readonly newPasswordFile?: string;
}

/** Reads a new password from a file, an interactive prompt, or the first line of stdin. */
async function readNewPassword(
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
