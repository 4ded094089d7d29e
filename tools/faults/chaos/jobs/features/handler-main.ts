// The handler file of the workers that run their jobs in threads or child processes.
import type { Job } from "d-engine/jobs";
import { type IsolatedSetup, processSite, SETUP_VARIABLE } from "./process-site.ts";
import type { Script } from "./script.ts";
import { ScriptRun } from "./script-run.ts";

const setup = JSON.parse(process.env[SETUP_VARIABLE]!) as IsolatedSetup;
const site = { ...processSite(setup), crash: () => process.exit(1) };

// biome-ignore lint/style/noDefaultExport: `work` takes the default export of a handler file
export default (job: Job<Script>) => new ScriptRun(job, setup.queue, site).run();
