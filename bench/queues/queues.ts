import { PAYLOAD_BYTES } from "../jobs/job-calls.ts";
import { ROW_DEFAULTS, type RowsCommand } from "../jobs/measure-rows.ts";
import { SUBJECTS, TRAITS } from "../jobs/subjects.ts";
import { delays, schedules } from "./lateness.ts";
import { groups, records, throughput } from "./throughput.ts";

export const QUEUES: RowsCommand = {
  name: "queues",
  title: "Job queues",
  subjects: SUBJECTS.filter((subject) => subject !== "baseline"),
  rows: { throughput, groups, records, delays, schedules },
  method:
    `Jobs have ${PAYLOAD_BYTES} bytes. A ratio is the rate of queue() divided by that of its column. ` +
    "The backend's ratio is its own rate divided by that of BullMQ on Valkey.",
};

export const QUEUES_HELP = `queues    measures how fast queues run jobs, and how late they start them. It needs Postgres, a valkey-server
          or redis-server in PATH, and npm install --prefix bench/peers.
          Rows: ${Object.keys(QUEUES.rows).join(", ")}. It takes --quick, --repetitions,
          --seconds (default ${ROW_DEFAULTS.seconds}), --profile, --dir, --json, and:
  --subjects A,B       any of ${QUEUES.subjects.map((subject) => TRAITS[subject].option).join(", ")} (default all)
  --baseline PATH      also measure queue() of this built checkout of d-engine
  --shapes PxS,…       processes and slots of each (default ${ROW_DEFAULTS.shapes}); groups and records use the last`;
