import type { Command } from "commander";
import type { CliIo } from "../cli-io.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import type { Finish } from "../finish.ts";
import { readId } from "../node-ids.ts";
import { addRemoteOptions, type RemoteOptions, withAdmin } from "../remote-options.ts";

const EXAMPLES = `
Examples:
  d-engine leader transfer 2
  d-engine leader transfer 2 --endpoints 10.0.0.1:9081`;

export function addLeaderCommand(program: Command, io: CliIo, finish: Finish): void {
  const leader = program.command("leader").description("manage cluster leadership");
  leader.addHelpText("after", EXAMPLES);
  const transfer = leader
    .command("transfer")
    .description("transfer leadership to another voter; writes pause briefly")
    .argument("<id>", "id of the new leader", readId);
  addRemoteOptions(transfer).action((id: number, options: RemoteOptions) =>
    finish("writes", options, () => run(id, options, io)),
  );
}

async function run(id: number, options: RemoteOptions, io: CliIo): Promise<ExitCode> {
  await withAdmin(options, (admin) => admin.transferLeadership(id));
  io.out(options.json ? `${JSON.stringify({ leaderId: id })}\n` : `ok, node ${id} leads\n`);
  return EXIT.ok;
}
