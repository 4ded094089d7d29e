/** Runs the seeds that `main.ts` sends. The arguments are the builds to load. */
import { serveSeeds } from "@d-engine/simulator/internal";
import { drawPlan } from "./plan.js";
import { runPlan } from "./run.js";

serveSeeds((seed) => runPlan(drawPlan(seed), process.argv.slice(2)));
