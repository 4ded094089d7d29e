import { type Command, Option } from "commander";
import { QUEUE_STATES } from "../../console/queues/queue-catalog.ts";
import type { InspectedState } from "../../jobs/inspect/queue-inspector.ts";
import type { CliIo } from "../cli-io.ts";
import type { Finish } from "../finish.ts";
import { readCount } from "../numbers.ts";
import {
  DELETE,
  narrowed,
  RETRY,
  type RepairOptions,
  RUN_NOW,
  removal,
  repairAll,
  repairJob,
  sendSignal,
  setPaused,
} from "../queues/change-jobs.ts";
import type { QueueOptions } from "../queues/find-queue.ts";
import { searchQueue } from "../queues/search-queue.ts";
import { type ShowFailuresOptions, showFailures } from "../queues/show-failures.ts";
import { type ShowOutputOptions, showOutput } from "../queues/show-output.ts";
import {
  listQueues,
  type ShowQueueOptions,
  showHistory,
  showJob,
  showQueue,
} from "../queues/show-queues.ts";
import {
  changeSchedule,
  listSchedules,
  type SchedulesOptions,
  showSchedule,
} from "../queues/stored-schedules.ts";
import { addRemoteOptions, type RemoteOptions } from "../remote-options.ts";

const EXAMPLES = `
Examples:
  d-engine queue list --data-dir ./data
  d-engine queue show mails --state failed --data-dir ./data
  d-engine queue show mails --group customer-7 --data-dir ./data
  d-engine queue show mails receipt-7 --json --data-dir ./data
  d-engine queue search mails ann@example.com --data-dir ./data
  d-engine queue output mails receipt-7 --follow --data-dir ./data
  d-engine queue failures mails --data-dir ./data
  d-engine queue retry mails --failure f-3c9a1be07d42 --data-dir ./data
  d-engine queue run mails --only backoff --data-dir ./data
  d-engine queue retry mails --all --data-dir ./data
  d-engine queue run mails receipt-7 --data-dir ./data
  d-engine queue send uploads upload-7 approved '{"by":"ann"}' --data-dir ./data
  d-engine queue remove mails --state completed --data-dir ./data
  d-engine queue pause mails --data-dir ./data
  d-engine queue schedules mails --data-dir ./data
  d-engine queue pause mails --schedule digest-ann --data-dir ./data
  d-engine queue remove mails receipt-7 --endpoints 10.0.0.1:9081

list and show say why jobs are not running. TIME is when a job was added, is due, started or finished,
depending on its state, in UTC. BACKING OFF counts the delayed jobs that wait after a failed attempt; a +
marks a lower bound. list prints up to 1,000 queues. All commands but output, send, schedules and delete
also work on the queues of the BullMQ backend.

The exit code is 3 if the queue, job or schedule does not exist, or if the job is in the wrong state. A
change to many jobs exits with 0 even if it finds none, and with 4 if an error interrupts it; run it
again for the rest.`;

interface ScheduleOption {
  readonly schedule?: string;
}

const YES = [
  "-y, --yes",
  "do not ask for confirmation before removing many jobs; without a terminal, the command never asks",
] as const;

export function addQueueCommand(program: Command, io: CliIo, finish: Finish): void {
  const queue = program
    .command("queue")
    .description("show why jobs wait, retry, run or remove them, and pause or delete queues");
  queue.addHelpText("after", EXAMPLES);
  addRemoteOptions(
    queue.command("list").description("print each queue with its jobs by state, and why they wait"),
  ).action((options: RemoteOptions) => finish("reads", options, () => listQueues(options, io)));
  addShow(queue, io, finish);
  addScans(queue, io, finish);
  addOutput(queue, io, finish);
  const history =
    "print a queue's finished jobs, depth and waiting time for each minute of the last hour, up to now";
  addRemoteOptions(subcommand(queue, "history", history)).action(
    (name: string, options: QueueOptions) =>
      finish("reads", options, () => showHistory(name, options, io)),
  );
  addSchedules(queue, io, finish);
  addRestarts(queue, io, finish);
  addSend(queue, io, finish);
  addRemovals(queue, io, finish);
  addRemoteOptions(
    queue
      .command("delete")
      .description("remove all jobs, schedules and settings of a queue; running jobs are canceled")
      .argument("<name>", "name of the queue")
      .option(...YES),
  ).action((name: string, options: RepairOptions) =>
    finish("writes", options, () => repairAll(DELETE, name, options, io)),
  );
  addPauses(queue, io, finish);
}

function addPauses(queue: Command, io: CliIo, finish: Finish): void {
  for (const [verb, description, ofSchedule] of [
    [
      "pause",
      "stop all workers from starting jobs; running jobs finish, and jobs can be added",
      "only stop this stored schedule from adding jobs",
    ],
    [
      "resume",
      "let the workers of a paused queue start jobs again",
      "only resume this stored schedule; the times of its pause get no jobs",
    ],
  ] as const) {
    const command = subcommand(queue, verb, description).addOption(scheduleOption(ofSchedule));
    addRemoteOptions(command).action((name: string, options: QueueOptions & ScheduleOption) =>
      finish("writes", options, () =>
        options.schedule === undefined
          ? setPaused(name, verb === "pause", options, io)
          : changeSchedule(verb, { name, id: options.schedule }, options, io),
      ),
    );
  }
}

function scheduleOption(description: string): Option {
  return new Option("--schedule <id>", description).conflicts(["bullmq", "state"]);
}

function addSchedules(queue: Command, io: CliIo, finish: Finish): void {
  const schedules = queue
    .command("schedules")
    .description("list the schedules that queue.schedule() has stored, or print one")
    .argument("<name>", "name of the queue")
    .argument("[id]", "schedule id")
    .option("--limit <count>", "schedules to list", readCount, 100)
    .option("--after <id>", "list only the schedules whose ids sort after this text")
    .showHelpAfterError(
      '(to change a schedule, use "queue pause|resume|remove NAME --schedule ID")',
    );
  addRemoteOptions(schedules).action(
    (name: string, id: string | undefined, options: SchedulesOptions) => {
      if (id === undefined) return finish("reads", options, () => listSchedules(name, options, io));
      if (options.after !== undefined || schedules.getOptionValueSource("limit") !== "default")
        schedules.error("error: --limit and --after cannot be used with a schedule id");
      return finish("reads", options, () => showSchedule({ name, id }, options, io));
    },
  );
}

/** Adds a command that works on either kind of queue. */
function subcommand(queue: Command, verb: string, description: string): Command {
  return queue
    .command(verb)
    .description(description)
    .argument("<name>", "name of the queue")
    .option("--bullmq", "choose the BullMQ queue if a d-engine/jobs queue has the same name");
}

function addShow(queue: Command, io: CliIo, finish: Finish): void {
  const description =
    "print a queue's limits, workers and jobs, or a job with its attempts and steps";
  const show = subcommand(queue, "show", description)
    .argument("[id]", "job id")
    .addOption(
      new Option("--state <state>", "list only the jobs in this state").choices(
        QUEUE_STATES.bullmq,
      ),
    )
    .option("--group <group>", "list only the jobs of this group")
    .addOption(
      new Option(
        "--only <kind>",
        "list only the delayed jobs that wait after a failed attempt, or the others",
      )
        .choices(["backoff", "planned"])
        .implies({ state: "delayed" }),
    )
    .option("--failure <key>", "list only the jobs with this key of queue failures")
    .option("--limit <count>", "jobs to list per state", readCount, 20)
    .option("--after <cursor>", "with --state, continue where the last list has ended");
  addRemoteOptions(show).action(
    (name: string, id: string | undefined, options: ShowQueueOptions) => {
      const { state, group, only, failure, after } = options;
      if (after !== undefined && state === undefined) show.error("error: --after needs --state");
      if (id === undefined) return finish("reads", options, () => showQueue(name, options, io));
      if ((only ?? failure) !== undefined)
        show.error("error: --only and --failure cannot be used with a job id");
      if ((state ?? group) !== undefined || show.getOptionValueSource("limit") !== "default") {
        show.error("error: --state, --group and --limit cannot be used with a job id");
      }
      return finish("reads", options, () => showJob(name, id, options, io));
    },
  );
}

function addScans(queue: Command, io: CliIo, finish: Finish): void {
  const failures = subcommand(
    queue,
    "failures",
    "count the failed and backing-off jobs by step and kind of error",
  ).option(
    "--limit <count>",
    "failed jobs to read, and backing-off jobs, up to 100000",
    readCount,
    10_000,
  );
  addRemoteOptions(failures).action((name: string, options: ShowFailuresOptions) =>
    finish("reads", options, () => showFailures(name, options, io)),
  );
  const search = subcommand(
    queue,
    "search",
    "find jobs by a text in their id or data, among up to 10,000 at a time",
  )
    .argument("<text>", "text to find, in upper or lower case")
    .addOption(
      new Option("--state <state>", "search only the jobs in this state").choices(
        QUEUE_STATES.bullmq,
      ),
    )
    .option("--limit <count>", "jobs to list, up to 1000", readCount, 20)
    .option("--after <cursor>", "continue where the last search has ended");
  addRemoteOptions(search).action((name: string, text: string, options: ShowQueueOptions) =>
    finish("reads", options, () => searchQueue(name, text, options, io)),
  );
}

function addOutput(queue: Command, io: CliIo, finish: Finish): void {
  const output = queue
    .command("output")
    .description("print the values that a job has emitted, each with its time and step")
    .argument("<name>", "name of the queue")
    .argument("<id>", "job id")
    .option("-f, --follow", "keep printing until the job has finished", false)
    .option("--after <cursor>", "continue after the line of --json that has this cursor");
  addRemoteOptions(output).action((name: string, id: string, options: ShowOutputOptions) =>
    finish("reads", options, () => showOutput(name, id, options, io)),
  );
}

const restarts = [
  {
    verb: "retry",
    repair: RETRY,
    description: "put a failed job at the back of its queue, and give it all its attempts again",
    all: "retry every failed job, in the order in which they failed",
    failure: "retry the failed jobs with this key of queue failures",
    filters: "--failure",
  },
  {
    verb: "run",
    repair: RUN_NOW,
    description:
      "end the delay, backoff or sleep of a job; the job keeps its position in its group",
    all: "run every delayed, backing-off or sleeping job now",
    failure: "end the backoffs with this key of queue failures",
    filters: "--only or --failure",
  },
];

function addRestarts(queue: Command, io: CliIo, finish: Finish): void {
  for (const { verb, repair, description, all, failure, filters } of restarts) {
    const command = subcommand(queue, verb, description)
      .argument("[id]", "job id")
      .option("--all", all, false)
      .option("--failure <key>", failure);
    if (repair === RETRY)
      command.option(
        "--from-step <step>",
        "run this step and all later ones again; repeat it for steps that ran side by side",
        (step: string, before?: string | string[]) =>
          before === undefined ? step : [before, step].flat(),
      );
    else
      command.addOption(
        new Option("--only <kind>", "end every backoff, but no sleep or planned delay").choices([
          "backoff",
        ]),
      );
    addRemoteOptions(command).action(
      (
        name: string,
        id: string | undefined,
        options: RepairOptions & { readonly all: boolean },
      ) => {
        const isBulk = options.all || (options.only ?? options.failure) !== undefined;
        if (isBulk === (id !== undefined))
          command.error(`error: give either a job id or --all, or select jobs with ${filters}`);
        if (isBulk && options.fromStep !== undefined)
          command.error("error: --from-step needs a job id");
        return finish("writes", options, () =>
          id === undefined
            ? repairAll(narrowed(repair, options), name, options, io)
            : repairJob(repair, { name, id }, options, io),
        );
      },
    );
  }
}

function addSend(queue: Command, io: CliIo, finish: Finish): void {
  const send = queue
    .command("send")
    .description("send a signal to a job, even if the job is not waiting for the signal yet")
    .argument("<name>", "name of the queue")
    .argument("<id>", "job id")
    .argument("<signal>", "name that the job passes to waitFor")
    .argument("[value]", "value of the signal, as JSON", "null");
  addRemoteOptions(send).action((name: string, id: string, signal: string, value: string) => {
    const options = send.opts<RemoteOptions>();
    return finish("writes", options, () => sendSignal({ name, id, signal, value }, options, io));
  });
}

const removals = [
  {
    verb: "cancel",
    description:
      "undo the steps of an unfinished job and remove it; the signal of a running job aborts",
    states: ["waiting", "delayed", "active", "waiting-children"],
  },
  {
    verb: "remove",
    description:
      "remove a job in any state without undoing its steps; a running job is stopped first",
    states: QUEUE_STATES.bullmq,
  },
] as const;

function addRemovals(queue: Command, io: CliIo, finish: Finish): void {
  for (const { verb, description, states } of removals) {
    const command = subcommand(queue, verb, description)
      .argument("[id]", "job id")
      .addOption(new Option("--state <state>", `${verb} every job in this state`).choices(states))
      .option(...YES);
    if (verb === "remove")
      command.addOption(
        scheduleOption("remove this stored schedule, but not the jobs it has added"),
      );
    addRemoteOptions(command).action(
      (
        name: string,
        id: string | undefined,
        options: RepairOptions & ScheduleOption & { readonly state?: InspectedState },
      ) => {
        const { schedule } = options;
        if (schedule !== undefined) {
          if (id !== undefined) command.error("error: --schedule cannot be used with a job id");
          return finish("writes", options, () =>
            changeSchedule("remove", { name, id: schedule }, options, io),
          );
        }
        if ((options.state === undefined) === (id === undefined))
          command.error(
            `error: give either a job id or --state${verb === "remove" ? ", or --schedule" : ""}`,
          );
        const repair = removal(verb, options.state);
        return finish("writes", options, () =>
          id === undefined
            ? repairAll(repair, name, options, io)
            : repairJob(repair, { name, id }, options, io),
        );
      },
    );
  }
}
