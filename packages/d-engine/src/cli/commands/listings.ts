import type { Command } from "commander";
import type { CliIo } from "../cli-io.js";
import type { Finish } from "../finish.js";
import { listLocks } from "../listings/list-locks.js";
import { listSchedules } from "../listings/list-schedules.js";
import { addRemoteOptions, type RemoteOptions } from "../remote-options.js";

const LOCKS_HELP = `
Examples:
  d-engine locks --data-dir ./data
  d-engine locks invoice/ --endpoints 10.0.0.1:9081 --json

Prints one line per holder and waiter, in the order in which they get the lock. With --data-dir, it also
lists the host and its guests. It reads up to 10,000 keys for each kind of lock, and says if there
are more.`;

const SCHEDULES_HELP = `
Examples:
  d-engine schedules --data-dir ./data
  d-engine schedules --json | jq '.schedules[] | select(.error)'

Times are in UTC. With --data-dir, it also lists the host and its guests. It reads up to 2,000 keys, and
says if there are more.`;

export function addLocksCommand(program: Command, io: CliIo, finish: Finish): void {
  const description = "show which processes hold and wait for locks, semaphores and elections";
  addListing(program, "locks", description, LOCKS_HELP).action(
    (prefix: string, options: RemoteOptions) =>
      finish("reads", options, () => listLocks(prefix, options, io)),
  );
}

export function addSchedulesCommand(program: Command, io: CliIo, finish: Finish): void {
  const description = "show each schedule's last and next run, and why a run failed";
  addListing(program, "schedules", description, SCHEDULES_HELP).action(
    (prefix: string, options: RemoteOptions) =>
      finish("reads", options, () => listSchedules(prefix, options, io)),
  );
}

function addListing(program: Command, name: string, description: string, help: string): Command {
  const command = program
    .command(name)
    .description(description)
    .argument("[prefix]", "list only the names that start with this text", "");
  return addRemoteOptions(command).addHelpText("after", help);
}
