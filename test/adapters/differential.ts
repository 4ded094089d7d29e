import * as fc from "fast-check";
import { expect, onTestFinished, vi } from "vitest";

export const minuteMs = 60_000;
export const centuryMs = 100 * 365 * 86_400_000;

/** Names with separators, special properties, and what the engine cannot store as a key. */
export const oddNames = [
  "k",
  "b:k",
  "a:k",
  "b/k",
  "__proto__",
  "ä😀",
  "\ud800",
  "\ud801",
  "x".repeat(5_000),
];

/** One random operation, which is applied to the adapter and to its counterpart. */
export interface Operation<Subject> {
  readonly label: string;
  run(subject: Subject): unknown;
}

/** Generates calls of `run` with random arguments. */
export function operation<Subject, Arguments extends unknown[]>(
  name: string,
  given: { [At in keyof Arguments]: fc.Arbitrary<Arguments[At]> },
  run: (subject: Subject, ...values: Arguments) => unknown,
): fc.Arbitrary<Operation<Subject>> {
  return fc.tuple<Arguments>(...given).map((values) => {
    const label = `${name} ${fc.stringify(values).replace(/x{100,}/g, "x…")}`;
    return { label, run: (subject) => run(subject, ...values), [fc.toStringMethod]: () => label };
  });
}

export interface Comparison<Subject, Settings> {
  readonly settings: fc.Arbitrary<Settings>;
  readonly operations: readonly fc.Arbitrary<Operation<Subject>>[];
  /** Creates the adapter and its counterpart, both empty. */
  create(settings: Settings): readonly [adapter: Subject, counterpart: Subject];
  /** Lets time pass between operations. By default, it moves a fake `Date`. */
  wait?(ms: number): unknown;
}

/** Applies seeded random operations to an adapter and its counterpart, and expects equal results. */
export async function expectSameResults<Subject, Settings>({
  settings,
  operations,
  create,
  wait = fakeDate(),
}: Comparison<Subject, Settings>): Promise<void> {
  const pauses = fc.constantFrom(minuteMs / 2, minuteMs, 10 * minuteMs);
  const steps = fc.array(fc.oneof(pauses, ...operations), { minLength: 30, maxLength: 30 });
  const property = fc.property(settings, steps, async (given, steps) => {
    const [adapter, counterpart] = create(given);
    for (const step of steps) {
      if (typeof step === "number") await wait(step);
      else expect(await step.run(adapter), step.label).toEqual(await step.run(counterpart));
    }
  });
  await fc.assert(property, { seed: 43, numRuns: 15, endOnFailure: true });
}

/** Stops `Date` in the past for this test, and returns a function that advances it. */
export function fakeDate(): (ms: number) => void {
  vi.useFakeTimers({ toFake: ["Date"], now: Date.parse("2020-01-01") });
  onTestFinished(() => void vi.useRealTimers());
  return (ms) => void vi.setSystemTime(Date.now() + ms);
}

/** Collects the process warnings of this test instead of printing them. */
export function collectWarnings(): string[] {
  const warnings: string[] = [];
  const spy = vi.spyOn(process, "emitWarning").mockImplementation((warning) => {
    warnings.push(String(warning));
  });
  onTestFinished(() => spy.mockRestore());
  return warnings;
}
