import type { Command } from "commander";
import type { AuthAdmin } from "../../client/api/admin/auth-admin.ts";
import { NO_CLUSTER_SECRET_WARNING } from "../../client/api/admin/cluster-secret-warning.ts";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import type { Finish } from "../finish.ts";
import { addRemoteOptions, type RemoteOptions, withAdmin, withAuth } from "../remote-options.ts";
import { jsonWarnings, reportIfAvailable } from "../status/cluster-warnings.ts";

const EXAMPLES = `
Examples:
  d-engine user add root
  d-engine user grant-role root root
  d-engine auth enable
  d-engine auth status --user root

After "enable", every request must be authenticated, even on connections that are already open.
A multi-node cluster also needs the same cluster_secret on every member.`;

export function addAuthCommand(program: Command, io: CliIo, finish: Finish): void {
  const auth = program.command("auth").description("turn authentication on or off");
  auth.addHelpText("after", EXAMPLES);
  const add = (
    name: string,
    description: string,
    effect: "reads" | "writes",
    run: (options: RemoteOptions) => Promise<ExitCode>,
  ): void => {
    addRemoteOptions(auth.command(name).description(description)).action((options: RemoteOptions) =>
      finish(effect, options, () => run(options)),
    );
  };
  add("enable", "require authentication for every request", "writes", async (options) => {
    await withAuth(options, (admin) => admin.enable());
    // The responding node may not have applied the change yet, so ignore its `authEnabled`.
    const node = await reportIfAvailable(() => withAdmin(options, (admin) => admin.status()));
    return report(options, io, true, node?.lacksClusterSecret ? [NO_CLUSTER_SECRET_WARNING] : []);
  });
  add("disable", "allow all requests without authentication", "writes", async (options) => {
    await withAuth(options, (admin) => admin.disable());
    return report(options, io, false);
  });
  add("status", "show whether authentication is on", "reads", async (options) => {
    return await withAuth(options, (admin) => status(admin, options, io));
  });
}

function report(
  options: RemoteOptions,
  io: CliIo,
  enabled: boolean,
  warnings: readonly string[] = [],
): ExitCode {
  const human = `ok, authentication is ${enabled ? "on" : "off"}`;
  io.out(
    options.json ? `${JSON.stringify({ enabled, ...jsonWarnings(warnings) })}\n` : `${human}\n`,
  );
  if (!options.json) for (const warning of warnings) io.err(`warning: ${warning}`);
  return EXIT.ok;
}

async function status(admin: AuthAdmin, options: RemoteOptions, io: CliIo): Promise<ExitCode> {
  const { enabled, revision, users, roles } = await admin.describe();
  if (options.json) {
    const counts = { enabled, revision, users: users.length, roles: roles.length };
    io.out(`${JSON.stringify(counts)}\n`);
    return EXIT.ok;
  }
  io.out(`authentication is ${enabled ? "on" : "off"}\n`);
  io.out(`${users.length} users, ${roles.length} roles, ${revision} changes so far\n`);
  return EXIT.ok;
}
