/** Runs the seeds that `main.ts` sends. The arguments are the kind of tasks, and the builds to load. */
import { serveSeeds } from "../../../src/simulator/seed-workers.ts";
import { drawPlan, withTenants } from "./plan.ts";
import { runPlan } from "./run.ts";

const [tasks, ...libs] = process.argv.slice(2);

serveSeeds((seed) => {
  const plan = drawPlan(seed);
  return runPlan(tasks === "tenants" ? withTenants(plan) : plan, libs);
});
