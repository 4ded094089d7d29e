import { isDeepStrictEqual } from "node:util";
import FakeTimers from "@sinonjs/fake-timers";
import { type BackendFactory, createRedisBackend } from "bullmq";
import { Redis } from "ioredis";
import { bullmqBackend } from "../../../../src/adapters/bullmq/index.ts";
import { EmbeddedEngine } from "../../../../src/index.ts";
import { Application, type Observation, type Retention } from "./application.ts";
import { describeStep, perform, type Step } from "./operations.ts";
import { RandomSteps } from "./random-steps.ts";

/** Every run starts at this time, so that schedulers produce the same jobs for a seed. */
const START_MS = Date.UTC(2030, 0, 1);
const differencesShownMax = 12;
const shrinkMsMax = 8_000;

/** Returns the next step, given the state after the previous one, or `undefined` at the end. */
type Script = (seen: Observation | undefined, done: number) => Step | undefined;

interface Mismatch {
  /** The steps up to and including the first one whose effects differ. */
  readonly steps: readonly Step[];
  readonly differences: readonly string[];
}

/**
 * Runs the steps of a seed through BullMQ on the Redis at `port` and on d-engine. Returns a report
 * with a short reproduction if they differ.
 */
export async function compareSeed(
  port: number,
  seed: number,
  length: number,
): Promise<string | undefined> {
  const random = new RandomSteps(seed, START_MS);
  const { retention } = random;
  const found = await compare(port, retention, (seen, done) =>
    done < length ? random.next(seen) : undefined,
  );
  if (found === undefined) return undefined;
  const { steps, differences } = await shrink(port, retention, found);
  return [
    `seed ${seed} differs at step ${found.steps.length}; worker options ${JSON.stringify(retention)}`,
    ...steps.map(describeStep),
    ...differences.slice(0, differencesShownMax),
  ].join("\n");
}

/** Drops ever smaller runs of steps, as long as the last step still differs at the same path. */
async function shrink(port: number, retention: Retention, found: Mismatch): Promise<Mismatch> {
  const untilMs = performance.now() + shrinkMsMax;
  const pathOf = ({ differences }: Mismatch) => differences[0]!.split("\n", 1)[0];
  let best = found;
  for (let size = found.steps.length >> 1; size >= 1; size >>= 1) {
    for (let end = best.steps.length - 1; end > 0 && performance.now() < untilMs; end -= size) {
      const fewer = best.steps.filter((_, at) => at < end - size || at >= end);
      const mismatch = await compare(port, retention, (_, done) => fewer[done]);
      if (mismatch?.steps.length === fewer.length && pathOf(mismatch) === pathOf(found))
        best = mismatch;
    }
  }
  return best;
}

async function compare(
  port: number,
  retention: Retention,
  script: Script,
): Promise<Mismatch | undefined> {
  const connection = { host: "127.0.0.1", port };
  const redis = new Redis(connection);
  await redis.flushall().finally(() => redis.disconnect());
  // BullMQ passes `Date.now()` to its scripts, so both stores see the same time. Timers stay real.
  const clock = FakeTimers.install({ now: START_MS, toFake: ["Date"] });
  using _ = { [Symbol.dispose]: () => clock.uninstall() };
  await using engine = await EmbeddedEngine.startInMemory();
  const ownStore = { backend: bullmqBackend(engine.client()) as BackendFactory, connection: {} };
  await using ours = new Application(ownStore, retention);
  await using theirs = new Application({ backend: createRedisBackend, connection }, retention);
  const steps: Step[] = [];
  let before: Observation | undefined;
  for (let step = script(before, 0); step !== undefined; step = script(before, steps.length)) {
    steps.push(step);
    clock.setSystemTime(START_MS + step.atMs);
    const [expected, actual] = await Promise.all([effects(theirs, step), effects(ours, step)]);
    if (listsJobTwice(step, expected)) return undefined;
    if (hasUnorderedEvents(step, before, expected)) {
      for (const { events } of [expected.a, expected.b, actual.a, actual.b]) {
        events.sort((x, y) => sortKey(x).localeCompare(sortKey(y)));
      }
    }
    const differences = differencesOf(expected, actual, "");
    if (differences.length > 0) {
      // After a known difference, the two runs cannot continue in step.
      const isKnown =
        trimReleasesParent(step, before, expected) &&
        isDeepStrictEqual(withoutLine(expected), withoutLine(actual));
      return isKnown ? undefined : { steps, differences };
    }
    before = expected;
  }
  return undefined;
}

/** Runs a step and returns its outcome, its events and the state after it, as JSON values. */
async function effects(application: Application, step: Step): Promise<Observation> {
  const outcome = await perform(application, step);
  return JSON.parse(JSON.stringify({ outcome, ...(await application.observe()) }));
}

/** Whether the events of a step may come in any order. `before` and `after` are from Redis. */
function hasUnorderedEvents(step: Step, before: Observation | undefined, after: Observation) {
  const method = methodOf(step);
  // Redis removes a job's children in the order of a set, which is not defined.
  if (method === "remove" || method === "removeUnprocessedChildren") return true;
  // Known difference: our backend removes older jobs just after it has finished a job, and Redis
  // just before. If that releases a parent, its event comes later.
  return trimmedBy(step, before, after).length > 0;
}

/** Known difference: if a scheduler's new job has the ID of an active or finished one, Redis lists it twice. */
function listsJobTwice(step: Step, after: Observation): boolean {
  const listed = Object.values(after[step.queue].lists).flat();
  return methodOf(step) === "upsertJobScheduler" && new Set(listed).size < listed.length;
}

/**
 * Known difference: our trim comes after the end of its job. A parent that it releases can then have
 * another place in line, miss the worker's claim, or be preceded by `drained`.
 */
function trimReleasesParent(step: Step, before: Observation | undefined, after: Observation) {
  return trimmedBy(step, before, after).some((id) => {
    const { parent } = before![step.queue].jobs[id];
    const waitsIn = (seen: Observation) =>
      [seen.a, seen.b].some(({ lists }) => lists["waiting-children"]!.includes(parent?.id));
    return waitsIn(before!) && !waitsIn(after);
  });
}

/** Returns what does not depend on the order of the ready jobs. */
function withoutLine({ a, b }: Observation): unknown {
  return [a, b].map(({ lists: { waiting = [], prioritized = [], active = [], ...others } }) => ({
    ...others,
    released: [...waiting, ...prioritized, ...active].sort(),
  }));
}

/** Returns the IDs of the older finished jobs that the end of a job has removed. */
function trimmedBy(step: Step, before: Observation | undefined, after: Observation): string[] {
  if (methodOf(step) !== "fail" && methodOf(step) !== "moveToCompleted") return [];
  const { completed = [], failed = [] } = before?.[step.queue].lists ?? {};
  return [...completed, ...failed].filter((id) => !(id in after[step.queue].jobs));
}

function methodOf(step: Step): string {
  return "method" in step ? step.method : step.kind;
}

function sortKey(event: unknown): string {
  return JSON.stringify(Object.entries(event as object).sort());
}

function differencesOf(expected: unknown, actual: unknown, path: string): string[] {
  if (isDeepStrictEqual(expected, actual)) return [];
  if (!isRecord(expected) || !isRecord(actual)) {
    return [
      `${path}\n  Redis:    ${JSON.stringify(expected)}\n  d-engine: ${JSON.stringify(actual)}`,
    ];
  }
  return Object.keys({ ...expected, ...actual }).flatMap((key) =>
    differencesOf(expected[key], actual[key], `${path}/${key}`),
  );
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
