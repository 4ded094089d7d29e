import { type Command, Option } from "commander";
import { LOCK_KINDS } from "../../coordination/lock/list-locks.ts";
import type { CliIo } from "../cli-io.ts";
import type { Finish } from "../finish.ts";
import { listLocks } from "../listings/list-locks.ts";
import { listSchedules } from "../listings/list-schedules.ts";
import { readCount } from "../numbers.ts";
import { type ReleaseOptions, releaseLock } from "../release-lock.ts";
import { addRemoteOptions, type RemoteOptions } from "../remote-options.ts";
import { runSchedule } from "../run-schedule.ts";

const LOCKS_HELP = `
Examples:
  d-engine locks --data-dir ./data
  d-engine locks invoice/ --endpoints 10.0.0.1:9081 --json

Prints one line per holder and waiter, in the order in which they get the lock. SINCE is when the process
began to hold or to wait, in UTC, and FOR is how long ago that is. A lock that has waiters and has been
held for a minute is marked "stuck?". With --data-dir, it also lists the host and its guests. It reads up
to 10,000 keys for each kind of lock, and says if there are more.`;

const RELEASE_HELP = `
Examples:
  d-engine locks release invoices --data-dir ./data
  d-engine locks release uploads --fencing-token 4711

The next waiter gets the lock at once. The former holder's signal aborts within two seconds, so both may
run until then. The former holder keeps its other locks. The exit code is 3 if the lock is not held.`;

const SCHEDULES_HELP = `
Examples:
  d-engine schedules --data-dir ./data
  d-engine schedules --json | jq '.schedules[] | select(.error)'

Times are in UTC. MISSED is the first time since the last run that is over a minute ago and has not run.
With --data-dir, it also lists the host and its guests. It reads up to 2,000 keys, and says if there are
more. For the schedules that are stored in a queue, see "d-engine queue schedules".`;

const RUN_HELP = `
Examples:
  d-engine schedules run cleanup --data-dir ./data

One of the processes that have the schedule runs it once, and the regular times stay as they are. The
command returns when the run has started. The exit code is 3 if the schedule does not exist or is running,
or if no process takes the run within --timeout. It then does not run later either.`;

export function addLocksCommand(program: Command, io: CliIo, finish: Finish): void {
  const description = "show which processes hold and wait for locks, semaphores and elections";
  const list = (prefix: string, options: RemoteOptions): Promise<void> =>
    finish("reads", options, () => listLocks(prefix, options, io));
  const locks = addListing(program, "locks", description, LOCKS_HELP).action(list);
  const release = locks
    .command("release")
    .description("take a lock, permit or leadership away from its holder")
    .argument("<name>", "name of the lock, semaphore or election")
    .addOption(new Option("--kind <kind>", "release only this kind").choices(LOCK_KINDS))
    .addOption(
      new Option("--fencing-token <token>", "release only the holder with this token").argParser(
        readCount,
      ),
    );
  addRemoteOptions(release)
    .addHelpText("after", RELEASE_HELP)
    .action((name: string) => {
      // The parent command parses the connection flags, wherever they stand.
      const options = release.optsWithGlobals<ReleaseOptions>();
      return finish("writes", options, () => releaseLock(name, options, io));
    });
}

export function addSchedulesCommand(program: Command, io: CliIo, finish: Finish): void {
  const description = "show each schedule's last and next run, and why a run failed";
  const list = (prefix: string, options: RemoteOptions): Promise<void> =>
    finish("reads", options, () => listSchedules(prefix, options, io));
  const run = addListing(program, "schedules", description, SCHEDULES_HELP)
    .action(list)
    .showHelpAfterError(
      '(use --help to see all options; for the schedules of a queue, see "d-engine queue --help")',
    )
    .command("run")
    .description("start one extra run of a schedule now")
    .argument("<name>", "name of the schedule");
  addRemoteOptions(run)
    .addHelpText("after", RUN_HELP)
    .action((name: string) => {
      const options = run.optsWithGlobals<RemoteOptions>();
      return finish("writes", options, () => runSchedule(name, options, io));
    });
}

function addListing(program: Command, name: string, description: string, help: string): Command {
  const command = program
    .command(name)
    .description(description)
    .argument("[prefix]", "list only the names that start with this text", "");
  return addRemoteOptions(command).addHelpText("after", help);
}
