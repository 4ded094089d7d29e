import type { JobState } from "@d-engine/jobs";
import { type Command, Option } from "commander";
import type { CliIo } from "../cli-io.js";
import type { Finish } from "../finish.js";
import { readCount } from "../numbers.js";
import {
  DELETE,
  RETRY,
  RUN_NOW,
  removal,
  repairAll,
  repairJob,
  setPaused,
} from "../queues/change-jobs.js";
import { JOB_STATES } from "../queues/job-output.js";
import { listQueues, type ShowQueueOptions, showJob, showQueue } from "../queues/show-queues.js";
import { addRemoteOptions, type RemoteOptions } from "../remote-options.js";

const EXAMPLES = `
Examples:
  d-engine queue list --data-dir ./data
  d-engine queue show mails --state failed --data-dir ./data
  d-engine queue show mails receipt-7 --json --data-dir ./data
  d-engine queue retry mails --all --data-dir ./data
  d-engine queue run mails receipt-7 --data-dir ./data
  d-engine queue remove mails --state completed --data-dir ./data
  d-engine queue pause mails --data-dir ./data
  d-engine queue remove mails receipt-7 --endpoints 10.0.0.1:9081

TIME is when a job was added, is due, started or finished, depending on its state, in UTC. list prints
up to 1,000 queues, and is the only command that includes those of the BullMQ backend.

The exit code is 3 if the queue or job does not exist, or if the job is in the wrong state. A change
to many jobs exits with 0 even if it finds none, and with 4 if an error interrupts it; run it again for
the rest.`;

export function addQueueCommand(program: Command, io: CliIo, finish: Finish): void {
  const queue = program
    .command("queue")
    .description("show, pause and delete job queues, and retry, run or remove jobs");
  queue.addHelpText("after", EXAMPLES);
  addRemoteOptions(
    queue.command("list").description("print each queue with its jobs by state, and its workers"),
  ).action((options: RemoteOptions) => finish("reads", options, () => listQueues(options, io)));
  addShow(queue, io, finish);
  addRestarts(queue, io, finish);
  addRemove(queue, io, finish);
  addRemoteOptions(
    queue
      .command("delete")
      .description("remove all jobs and the settings of a queue; running jobs are canceled")
      .argument("<name>", "name of the queue"),
  ).action((name: string, options: RemoteOptions) =>
    finish("writes", options, () => repairAll(DELETE, name, options, io)),
  );
  for (const [verb, description] of [
    ["pause", "stop all workers from starting jobs; running jobs finish, and jobs can be added"],
    ["resume", "let the workers of a paused queue start jobs again"],
  ] as const) {
    const command = queue.command(verb).description(description);
    addRemoteOptions(command.argument("<name>", "name of the queue")).action(
      (name: string, options: RemoteOptions) =>
        finish("writes", options, () => setPaused(name, verb === "pause", options, io)),
    );
  }
}

function addShow(queue: Command, io: CliIo, finish: Finish): void {
  const show = queue
    .command("show")
    .description("print a queue's counts and jobs, or everything about one job")
    .argument("<name>", "name of the queue")
    .argument("[id]", "job id")
    .addOption(
      new Option("--state <state>", "list only the jobs in this state").choices(JOB_STATES),
    )
    .option("--limit <count>", "jobs to list per state", readCount, 20);
  addRemoteOptions(show).action(
    (name: string, id: string | undefined, options: ShowQueueOptions) => {
      if (id === undefined) return finish("reads", options, () => showQueue(name, options, io));
      if (options.state !== undefined || show.getOptionValueSource("limit") !== "default") {
        show.error("error: --state and --limit cannot be used with a job id");
      }
      return finish("reads", options, () => showJob(name, id, options, io));
    },
  );
}

const restarts = [
  {
    verb: "retry",
    repair: RETRY,
    description: "put a failed job at the back of its queue, with all its attempts",
    all: "retry every failed job, in the order in which they failed",
  },
  {
    verb: "run",
    repair: RUN_NOW,
    description: "put a delayed, backing-off or sleeping job at the back of its queue now",
    all: "run every such job now",
  },
];

function addRestarts(queue: Command, io: CliIo, finish: Finish): void {
  for (const { verb, repair, description, all } of restarts) {
    const command = queue
      .command(verb)
      .description(description)
      .argument("<name>", "name of the queue")
      .argument("[id]", "job id")
      .option("--all", all, false);
    addRemoteOptions(command).action(
      (
        name: string,
        id: string | undefined,
        options: RemoteOptions & { readonly all: boolean },
      ) => {
        if (options.all === (id !== undefined))
          command.error("error: give either a job id or --all");
        return finish("writes", options, () =>
          id === undefined
            ? repairAll(repair, name, options, io)
            : repairJob(repair, { name, id }, options, io),
        );
      },
    );
  }
}

function addRemove(queue: Command, io: CliIo, finish: Finish): void {
  const remove = queue
    .command("remove")
    .description("remove a job in any state; a running job is canceled first")
    .argument("<name>", "name of the queue")
    .argument("[id]", "job id")
    .addOption(new Option("--state <state>", "remove every job in this state").choices(JOB_STATES));
  addRemoteOptions(remove).action(
    (
      name: string,
      id: string | undefined,
      options: RemoteOptions & { readonly state?: JobState },
    ) => {
      if ((options.state === undefined) === (id === undefined))
        remove.error("error: give either a job id or --state");
      const repair = removal(options.state);
      return finish("writes", options, () =>
        id === undefined
          ? repairAll(repair, name, options, io)
          : repairJob(repair, { name, id }, options, io),
      );
    },
  );
}
