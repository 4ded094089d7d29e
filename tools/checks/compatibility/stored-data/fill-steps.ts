import type { AddOptions } from "../../../../src/jobs/index.ts";
import { until } from "../../../harness/index.ts";
import { HOUR_MS } from "./job-content.ts";
import { type StepQueues, stepHandler } from "./step-handlers.ts";

/**
 * Leaves the jobs of `step-handlers.ts` paused or failed, with their data as their ids where possible.
 * Calls `afterEach` whenever the workers are idle, with the number of changes so far. The workers keep
 * running, so the process must be killed afterwards.
 */
export async function fillSteps(
  { flows, pieces }: StepQueues,
  afterEach: (changes: number) => Promise<unknown>,
): Promise<void> {
  for (const jobs of [flows, pieces]) jobs.work(stepHandler("old"), { onError: () => undefined });
  let changes = 0;
  const settle = async () => {
    // A parent adds children, and the last child wakes its parent.
    for (const jobs of [flows, pieces, flows]) {
      await until("idle workers", () =>
        jobs.counts().then(({ waiting, active }) => waiting + active === 0),
      );
    }
    await afterEach(++changes);
  };
  const add = (data: string, options: AddOptions = { id: data }) =>
    flows.add(data, options).then(settle);
  const send = (id: string, name: string) => flows.send(id, name, name).then(settle);

  for (const id of ["sleep", "signal", "children", "early", "race left", "race right"])
    await add(id);
  await send("early", "early");
  // Each race is named after its winner, and has paused again before the loser's signal comes.
  await send("race left", "left");
  await send("race right", "right");
  await send("race left", "right");
  await send("race right", "left");
  for (const id of ["race open", "timeout met", "timeout missed", "timed-out"]) await add(id);
  await until(
    "the timeout",
    async () => (await flows.get("timed-out"))?.waitingFor?.[0]?.name === "go",
  );
  for (const id of ["values", "child", "settled", "failed"]) await add(id);
  await add("throws", { id: "throws", backoff: { firstMs: HOUR_MS, maxMs: HOUR_MS } });
  await add("signal unstarted", { id: "signal unstarted", delayMs: HOUR_MS });
  await send("signal unstarted", "go");
  await add("signal ahead", { dedupe: "taken" });
  await add("plain behind", { dedupe: "taken" });
  await add("plain debounced", { dedupe: "debounced", debounceMs: HOUR_MS });
}

/** More than ten, so that their order differs from that of their indexes as text. */
export const UNRECEIVED = Array.from({ length: 12 }, (_, at) => `message ${at + 1}`);

/**
 * Leaves the jobs that need the journal of 0.5.0 paused, with their data as their ids. Calls `halfway`
 * before the last changes. No worker is left, so the job `canceled` has not seen its cancellation.
 */
export async function fillJournals(
  { flows }: StepQueues,
  halfway: () => Promise<unknown>,
): Promise<void> {
  const worker = flows.work(stepHandler("old"), { onError: () => undefined });
  const paused = (id: string, name: string) =>
    until(`${id} to wait for ${name}`, async () => {
      const job = await flows.get(id);
      return job?.state === "delayed" && job.waitingFor?.[0]?.name === name;
    });
  const failed = (id: string, attempts: number) =>
    until(`attempt ${attempts} of ${id} to fail`, async () => {
      const job = await flows.inspect(id);
      return job?.state === "delayed" && job.steps.at(-1)?.attempts === attempts;
    });
  const backingOff = ["backoff", "backoff in vain"];
  const waiting = ["caught", "caught with attempts", "decided", "mailbox", "output"];
  for (const id of [...backingOff, ...waiting, "canceled"]) await flows.add(id, { id });
  await flows.post("mailbox", "received", { id: "received" });
  for (const id of waiting) await paused(id, "go");
  await paused("canceled", "paid");
  for (const id of backingOff) await failed(id, 1);
  await halfway();
  for (const id of backingOff) await flows.runNow(id).then(() => failed(id, 2));
  for (const message of UNRECEIVED) await flows.post("mailbox", message, { id: message });
  await paused("mailbox", "go");
  await worker.close();
  await flows.cancel("canceled", { graceful: true });
}
