// @group long
import { expect, it } from "vitest";
import type { Job, OutputEvent } from "../../../src/jobs/index.ts";
import { type SimulatedCluster, simulate } from "../../../src/testing/index.ts";
import { seed } from "../../../tools/checks/seed.ts";
import { eventsOf, shownOf } from "../output-bed.ts";
import { numbers, QueueBed } from "../queue-bed.ts";

const kinds = [
  "emit",
  "emit",
  "step",
  "retried",
  "caught",
  "sleep",
  "receive",
  "race",
  "busy",
  "throw",
  "both",
] as const;
const programs = Number(process.env.OUTPUT_PROGRAMS ?? 8);

/** Draws a handler. It returns the lines that a reader must end up with, computed from its steps' results. */
function drawHandler(cluster: SimulatedCluster) {
  const below = (count: number) => Math.floor(cluster.random.between(0, count)) % count;
  const plan = numbers(4 + below(9)).map(() => kinds[below(kinds.length)]!);
  let calls = 0;
  return async (job: Job<unknown>) => {
    const lines: string[] = [];
    const emit = (value: unknown) => {
      job.emit(value);
      lines.push(`:${value}`);
    };
    const speak = async (name: string) => {
      const said: string[] = [];
      for (const at of numbers(below(4))) {
        await cluster.advance(below(80));
        job.emit(`${++calls}.${at}`);
        said.push(`${name}:${calls}.${at}`);
      }
      if (below(3) === 0) throw Object.assign(new Error("no"), { said });
      return said;
    };
    const retried = async (name: string) => {
      lines.push(...(await job.step(name, () => speak(name), { attempts: 99 })));
      emit(`after ${name}`);
    };
    for (const [at, kind] of plan.entries()) {
      const name = kind + at;
      if (kind === "emit") emit(`${at} of ${lines.length}`);
      else if (kind === "step") lines.push(...(await job.step(name, () => speak(name))));
      else if (kind === "retried") await retried(name);
      else if (kind === "both") await Promise.all([retried(`${name}a`), retried(`${name}b`)]);
      else if (kind === "caught") {
        const said = job.step(name, () => speak(name), { attempts: 1 });
        lines.push(...(await said.catch((error) => error.cause.said)));
      } else if (kind === "sleep") await job.sleep(name, [0, 100, 8_000][at % 3]!);
      else if (kind === "receive") emit(await job.receive(name));
      else if (kind === "race")
        emit((await Promise.race([job.receive(name), job.sleep(`${name}b`, 400)])) ?? "none");
      else if (kind === "busy") await cluster.advance(70);
      else if (job.attempt < 10 && below(3) === 0) throw new Error("no");
    }
    return lines;
  };
}

const byStep = (lines: string[]) =>
  [...lines].sort((a, b) => a.split(":")[0]!.localeCompare(b.split(":")[0]!));

it.each(numbers(programs).map((at) => seed + at))(
  "shows each value once through kills and deploys, with seed %i",
  async (seed) => {
    await simulate({ seed, nodes: 1, electionTimeoutMs: 200 }, async (cluster) => {
      const bed = new QueueBed(cluster);
      const handler = drawHandler(cluster);
      const { id } = await bed.jobs.add(null, { attempts: 999, backoff: { fixedMs: 30 } });
      const events: OutputEvent[] = [];
      for (const at of numbers(12)) {
        const worker = bed.work(handler, { ttlMs: 1_000 });
        const claimed = cluster.clock.nowMs() + 1_500;
        while (worker.stats.claimed === 0 && bed.now < claimed) await cluster.advance(50);
        await bed.jobs.post(id, `message ${at}`);
        await cluster.advance(cluster.random.between(0, 300));
        await (at % 3 === 2 ? worker.close({ timeoutMs: 20 }) : worker.client.close());
        events.push(
          ...(await eventsOf(bed.jobs, id, { after: events.at(-1)?.cursor, follow: false })),
        );
        if ((await bed.jobs.get(id))?.finishedAt) break;
      }
      bed.work(handler);
      events.push(...(await eventsOf(bed.jobs, id, { after: events.at(-1)?.cursor })));
      expect(byStep(shownOf(events))).toEqual(byStep((await bed.jobs.result(id)) as string[]));
      expect(await eventsOf(bed.jobs, id)).toEqual(events);
    });
  },
);
