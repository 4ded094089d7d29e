import { cold } from "./cold.ts";
import { PAYLOAD_BYTES } from "./job-calls.ts";
import type { RowsCommand } from "./measure-rows.ts";

export const JOBS: RowsCommand = {
  name: "jobs",
  title: "The first calls of new processes",
  subjects: ["queue()", "BullMQ backend", "BullMQ on Valkey"],
  rows: { cold },
  method:
    `Jobs have ${PAYLOAD_BYTES} bytes and an empty handler. Each store has a process of its own. ` +
    "A new process makes 20 calls a second.",
};

export const JOBS_HELP = `jobs      measures the first puts, locks and jobs of new processes, next to Valkey.
          It takes --quick, --repetitions, --seconds, --profile, --dir, --json, and:
  --subjects A,B       any of queue, backend, valkey (default all)`;
