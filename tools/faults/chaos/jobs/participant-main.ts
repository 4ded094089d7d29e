// Runs a `Participant` for the parent process, which sends calls as JSON lines.
import { createRequire } from "node:module";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { eachLine } from "@d-engine/harness";
import type * as Engines from "d-engine";
import { bullmqApi } from "./bullmq-api.js";
import { Journal } from "./journal.js";
import { HandlerError, Participant } from "./participant.js";
import type { Call, ParticipantSetup, Reply } from "./participant-process.js";
import { drawPlan } from "./plan.js";
import { queueApi } from "./queue-api.js";

const { build, folder, mayHost, planOptions } = JSON.parse(process.argv[2]!) as ParticipantSetup;
const plan = drawPlan(planOptions);
const journal = new Journal(join(folder, "journal.jsonl"));
// The root of a checkout is the published package, so its own name resolves to `lib/`.
const load = createRequire(join(build, "package.json"));

function onError(error: unknown): void {
  if (error instanceof HandlerError) return;
  const { code = "", message = error } = Object(error);
  journal.write({ kind: "reported", code: String(code), message: String(message).slice(0, 300) });
}

/** Tries again while the host is blocked, or while there is none and this process may not host. */
async function startEngine(): Promise<Engines.SharedEngine> {
  const { SharedEngine } = load("d-engine") as typeof Engines;
  const settings = { mayHost, storeBytesMax: plan.storeBytesMax };
  for (;;) {
    try {
      return await SharedEngine.start(join(folder, "data"), settings);
    } catch (error) {
      if (!["DATA_DIR_LOCKED", "CLUSTER_UNAVAILABLE"].includes(Object(error).code)) throw error;
      await sleep(50);
    }
  }
}

async function start(): Promise<Participant> {
  const engine = await startEngine();
  void engine.closed.then((error) => {
    throw new Error("the engine has closed", { cause: error });
  });
  const setup = { plan, client: engine.client(), load, onError };
  const api = plan.api === "queue" ? queueApi(setup) : bullmqApi(setup);
  return new Participant(engine, api, plan, journal);
}

const started = start();
process.removeAllListeners("warning").on("warning", onError);
// The input ends when the parent dies.
process.stdin.on("end", () => process.exit());
eachLine(process.stdin, async (line) => {
  const { id, name, args } = JSON.parse(line) as Call;
  const participant = await started;
  let reply: Reply;
  try {
    reply = { id, result: await Reflect.apply(participant[name], participant, args) };
  } catch (error) {
    reply = { id, error: `${Object(error).code ?? "error"}: ${Object(error).message}` };
  }
  console.log(JSON.stringify(reply));
});
