import { backlogCost, groupCost } from "./claim-cost.ts";
import { cold } from "./cold.ts";
import { PAYLOAD_BYTES } from "./job-calls.ts";
import { latency } from "./latency.ts";
import { ROW_DEFAULTS, type RowsCommand } from "./measure-rows.ts";
import { memory } from "./memory.ts";
import { recovery, valkeyRecovery } from "./recovery.ts";

export const JOBS: RowsCommand = {
  name: "jobs",
  title: "Single jobs, crashes and large backlogs",
  subjects: ["queue()", "BullMQ backend", "BullMQ on Valkey"],
  rows: { latency, cold, recovery, backlog: backlogCost, groups: groupCost, memory },
  onRequest: { "valkey-recovery": valkeyRecovery },
  method:
    `Jobs have ${PAYLOAD_BYTES} bytes and an empty handler. Each store has a process of its own. ` +
    "Cold rows are the first calls of new processes, at 20 a second; all others are warm.",
};

export const JOBS_HELP = `jobs      measures single jobs, crashes and large backlogs, next to BullMQ on Valkey.
          Rows: ${Object.keys(JOBS.rows).join(", ")}; valkey-recovery takes a minute and
          runs only when named. It takes --quick, --repetitions, --seconds, --profile, --dir, --json, and:
  --subjects A,B       any of queue, backend, valkey (default all)
  --backlog N          jobs in the large backlog (default ${ROW_DEFAULTS.backlog}); memory uses a tenth as many
                       jobs, and groups a hundredth as many groups`;
