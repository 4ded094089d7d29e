// Runs a `Participant` or an `Actor` for the parent process.

import { createRequire } from "node:module";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type * as Engines from "d-engine";
import { serveCalls } from "../../../harness/serve-calls.ts";
import { shopSettings } from "./application/application-plan.ts";
import { planned } from "./application/shop.ts";
import { ShopProcess } from "./application/shop-process.ts";
import { bullmqApi } from "./bullmq-api.ts";
import { ProcessActor } from "./features/process-actor.ts";
import { Journal } from "./journal.ts";
import { Neighbor } from "./neighbor.ts";
import { HandlerError, Participant } from "./participant.ts";
import type { ParticipantSetup } from "./participant-process.ts";
import { drawPlan } from "./plan.ts";
import { queueApi } from "./queue-api.ts";
import { SetbackActor } from "./setbacks/setback-actor.ts";
import { drawSetbackPlan, isSetback } from "./setbacks/setback-plan.ts";

const setup = JSON.parse(process.argv[2]!) as ParticipantSetup;
const { build, folder, mayHost, planOptions } = setup;
const plan = "api" in planOptions ? drawPlan(planOptions) : undefined;
const journal = new Journal(folder);
/** The checks of the round `features` replay the whole history. */
const wholeHistory = { historyEventsMax: 10_000_000, historyBytesMax: 1_024 ** 3 };
// The root of a checkout is the published package, so its own name resolves to `lib/`.
const load = createRequire(join(build, "package.json"));

function onError(error: unknown): void {
  if (error instanceof HandlerError || String(error).includes(planned)) return;
  const { code = "", message = error } = Object(error);
  journal.write({ kind: "reported", code: String(code), message: String(message).slice(0, 300) });
}

function settingsOfRound(): Partial<Engines.SharedConfig> {
  if (planOptions.round === "application")
    return {
      ...shopSettings(planOptions, folder),
      logger: { info: () => undefined, warn: onError, error: onError },
    };
  const storeBytesMax = (isSetback(planOptions) ? drawSetbackPlan(planOptions) : plan)
    ?.storeBytesMax;
  return storeBytesMax ? { storeBytesMax } : wholeHistory;
}

/** Tries again while the host is suspended, or while there is none and this process may not host. */
async function startEngine(): Promise<Engines.SharedEngine> {
  const { SharedEngine } = load("d-engine") as typeof Engines;
  const settings = { mayHost, ...settingsOfRound() };
  for (;;) {
    try {
      return await SharedEngine.start(join(folder, "data"), settings);
    } catch (error) {
      if (!["DATA_DIR_LOCKED", "CLUSTER_UNAVAILABLE"].includes(Object(error).code)) throw error;
      await sleep(50);
    }
  }
}

function roleOf(engine: Engines.SharedEngine): object {
  if (planOptions.round === "application") return new ShopProcess(engine, folder, load, onError);
  if (isSetback(planOptions)) return new SetbackActor(engine.client(), folder, load);
  if (plan === undefined) return new ProcessActor(engine, setup, load);
  const apiSetup = { plan, client: engine.client(), load, onError };
  const api = plan.api === "queue" ? queueApi(apiSetup) : bullmqApi(apiSetup);
  return new Participant(engine, api, plan, journal);
}

function block(forMs: number, computes: boolean): void {
  const endMs = performance.now() + forMs;
  if (!computes) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, forMs);
  while (performance.now() < endMs);
}

/** Returns the round's role, and the objects with the calls that all rounds share. */
async function start(): Promise<object[]> {
  const engine = await startEngine();
  void engine.closed.then((error) => {
    if (error !== undefined) throw new Error("the engine has closed", { cause: error });
  });
  return [
    roleOf(engine),
    new Neighbor(engine, journal, folder, load),
    { hostPid: () => engine.host?.pid, block },
  ];
}

const started = start();
process.removeAllListeners("warning").on("warning", onError);
process.on("disconnect", () => process.exit());
serveCalls(started);
