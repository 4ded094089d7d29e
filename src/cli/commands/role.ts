import { Argument, type Command } from "commander";
import { EngineError } from "../../base/errors.ts";
import type { AuthRole } from "../../client/api/admin/auth-admin.ts";
import type { PermissionTarget } from "../../client/api/admin/permission-target.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import type { Finish } from "../finish.ts";
import { addKeyOptions, isRange, type KeyOptions, selectionOf } from "../key-options.ts";
import { jsonBytes } from "../printable.ts";
import { addRemoteOptions, type RemoteOptions, withAuth } from "../remote-options.ts";
import { authChanges } from "../run-auth.ts";
import { addNamedTargets, namedTargets } from "../users/named-targets.ts";
import { permissionLines } from "../users/permission-lines.ts";

const EXAMPLES = `
Examples:
  d-engine role add readers
  d-engine role grant-permission readers read config/ --prefix
  d-engine role grant-permission writers readwrite --queue mails --lock invoices
  d-engine role revoke-permission readers config/ --prefix
  d-engine role get readers`;

type Right = "read" | "write" | "readwrite";
type PermissionOptions = RemoteOptions & KeyOptions;

export function addRoleCommand(program: Command, io: CliIo, finish: Finish): void {
  const role = program.command("role").description("manage roles and their permissions");
  role.addHelpText("after", EXAMPLES);
  const command = (name: string, description: string): Command =>
    addRemoteOptions(role.command(name).description(description)).argument("<role>");
  const change = authChanges(io, finish);
  command("add", "add a role without permissions").action((name: string, options: RemoteOptions) =>
    change(options, `role ${name} added`, (auth) => auth.addRole(name)),
  );
  command("delete", "delete a role and revoke it from all users").action(
    (name: string, options: RemoteOptions) =>
      change(options, `role ${name} deleted`, (auth) => auth.deleteRole(name)),
  );
  const grant = command("grant-permission", "allow a role to use keys, queues, locks and more");
  addTargets(
    grant.addArgument(new Argument("<right>").choices(["read", "write", "readwrite"])),
  ).action((name: string, right: Right, key: string | undefined, options: PermissionOptions) =>
    change(options, `role ${name} may ${right} there`, async (auth) => {
      for (const target of targetsOf(key, options)) await auth.grantPermission(name, right, target);
    }),
  );
  const revoke = command(
    "revoke-permission",
    "revoke a permission; specify the same keys or names as in the grant",
  );
  addTargets(revoke).action((name: string, key: string | undefined, options: PermissionOptions) =>
    change(options, `role ${name} has lost that permission`, async (auth) => {
      for (const target of targetsOf(key, options)) await auth.revokePermission(name, target);
    }),
  );
  addRemoteOptions(role.command("list").description("list the roles")).action(
    (options: RemoteOptions) => finish("reads", options, () => list(options, io)),
  );
  command("get", "show the permissions of a role").action((name: string, options: RemoteOptions) =>
    finish("reads", options, () => get(name, options, io)),
  );
}

function addTargets(command: Command): Command {
  return addNamedTargets(addKeyOptions(command.argument("[key]"))).hook("preAction", () => {
    const options = command.opts<KeyOptions>();
    if (command.processedArgs.at(-1) !== undefined) return;
    if (isRange(options)) command.error("error: --prefix and --range-end need a key");
    if (namedTargets(options).length === 0)
      command.error("error: missing a key, or a name as in --queue mails");
  });
}

function targetsOf(key: string | undefined, options: KeyOptions): PermissionTarget[] {
  return [...namedTargets(options), ...(key === undefined ? [] : [selectionOf(key, options)])];
}

async function list(options: RemoteOptions, io: CliIo): Promise<ExitCode> {
  const { roles } = await withAuth(options, (auth) => auth.describe());
  if (options.json) io.out(`${JSON.stringify({ roles: roles.map(jsonOf) })}\n`);
  else
    for (const { name, permissions } of roles)
      io.out(`${name}\t${permissions.length} permissions\n`);
  return EXIT.ok;
}

async function get(name: string, options: RemoteOptions, io: CliIo): Promise<ExitCode> {
  const { roles } = await withAuth(options, (auth) => auth.describe());
  const role = roles.find((one) => one.name === name);
  if (role === undefined) {
    throw new EngineError(
      "INVALID_REQUEST",
      `role ${JSON.stringify(name)} does not exist or is not visible to you`,
    );
  }
  if (options.json) io.out(`${JSON.stringify(jsonOf(role))}\n`);
  else for (const line of permissionLines(role)) io.out(`${line}\n`);
  return EXIT.ok;
}

function jsonOf({ name, permissions }: AuthRole): object {
  return {
    name,
    permissions: permissions.map(({ right, key, end }) => ({
      right,
      ...jsonBytes("key", key),
      ...(end === undefined ? {} : jsonBytes("rangeEnd", end)),
    })),
  };
}
