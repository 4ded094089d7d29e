import type { Prng } from "../../../src/simulator/prng.ts";
import { numbers } from "../queue-bed.ts";

export interface StepNode {
  kind: "step";
  ms: number;
  /** The function throws this many times, and then succeeds. */
  failures: number;
  attempts?: number;
  /** Whether it fails by its timeout. */
  hangs?: boolean;
}

/** A handler, or a part of one. A node's name is its path in the tree. */
export type Program =
  | StepNode
  | { kind: "sleep"; ms: number; form: "delay" | "difference" | "date" }
  /** Without `sentAfterMs`, nothing is sent for it. */
  | { kind: "signal" | "receive"; sentAfterMs?: number; timeoutMs?: number }
  /** Waits for a signal beside the step that causes it, which follows other work. */
  | { kind: "ask"; ms: number }
  | { kind: "children"; form: "one" | "all" | "settled"; programs: Program[] }
  | { kind: "sequence" | "all" | "allSettled" | "race"; parts: Program[] }
  /** Continues with one of two parts, depending on a value. */
  | { kind: "if"; parts: Program[] }
  | { kind: "try"; body: Program; fallback: Program; rethrows: boolean }
  | { kind: "loop" | "again"; body: Program; times: number }
  | { kind: "then"; body: Program; next?: Program }
  /** Asynchronous work outside any step, which takes a different time in each run. */
  | { kind: "work"; ms: number; next?: Program }
  /** Throws outside any step, the first times that it is reached. */
  | { kind: "throw"; times: number }
  /** A step that every other deploy removes. */
  | { kind: "audit" };

/** Draws the handler of a job. */
export function drawProgram(random: Prng, isChild = false): Program {
  const parts = numbers(random.between(1, isChild ? 2 : 4)).map((): Program => {
    const kind = random.weighted({ part: 16, work: 2, throw: 1, audit: 1 });
    if (kind === "part") return drawPart(random, isChild ? 1 : random.between(1, 3), isChild);
    if (kind === "work") return { kind, ms: drawMs(random, 200) };
    return kind === "throw" ? { kind, times: random.between(1, 3) } : { kind };
  });
  return { kind: "sequence", parts };
}

function drawPart(random: Prng, depth: number, isChild: boolean): Program {
  if (depth === 0) return drawCall(random, isChild);
  const part = () => drawPart(random, random.between(0, depth - 1), isChild);
  const parts = () => numbers(random.between(2, 3)).map(part);
  const kind = random.weighted({
    ...{ sequence: 3, all: 3, allSettled: 1, race: 5, if: 1, try: 4 },
    ...{ loop: 1, again: 1, chain: 2, work: 3 },
  });
  switch (kind) {
    case "race": {
      const loser: Program = { kind: "signal" };
      const wrapped: Program = { kind: "sequence", parts: [loser] };
      const losers = random.pick<Program[]>([
        [],
        [],
        [loser],
        [wrapped],
        [{ kind: "then", body: loser }],
      ]);
      return { kind, parts: random.shuffle([...parts(), ...losers]) };
    }
    case "if":
      return { kind, parts: [part(), part(), part()] };
    case "try": {
      const body = random.chance(0.5) ? part() : drawStep(random, 0.8);
      return { kind, body, fallback: part(), rethrows: random.chance(0.2) };
    }
    case "loop":
      return { kind, body: part(), times: random.between(2, 3) };
    case "again":
      return { kind, body: { kind: "step", ms: 5, failures: random.between(0, 4) }, times: 3 };
    case "chain":
      return { kind: "then", body: part(), ...(random.chance(0.5) && { next: part() }) };
    // Work at the end of a branch would decide races by itself, so a call follows it.
    case "work":
      return { kind, ms: drawMs(random, 200), next: part() };
    default:
      return { kind, parts: parts() };
  }
}

function drawCall(random: Prng, isChild: boolean): Program {
  const children = isChild ? 0 : 1.5;
  const kind = random.weighted({ step: 10, sleep: 3, signal: 3, receive: 3, ask: 1, children });
  const ms = drawMs(random, 3_000);
  switch (kind) {
    case "step":
      return drawStep(random, 0.25);
    case "sleep":
      return { kind, ms, form: random.pick(["delay", "difference", "date"] as const) };
    case "ask":
      return { kind, ms: drawMs(random, 200) };
    case "children": {
      const form = random.pick(["one", "all", "settled"] as const);
      const count = form === "one" ? 1 : random.between(0, 3);
      return { kind, form, programs: numbers(count).map(() => drawProgram(random, true)) };
    }
    default:
      return {
        kind,
        sentAfterMs: ms,
        ...(random.chance(0.4) && { timeoutMs: drawMs(random, 3_000) }),
      };
  }
}

function drawStep(random: Prng, failureChance: number): StepNode {
  return {
    kind: "step",
    ms: drawMs(random, 400),
    failures: random.chance(failureChance) ? random.between(1, 3) : 0,
    ...(random.chance(0.5) && { attempts: random.between(1, 3), hangs: random.chance(0.1) }),
  };
}

function drawMs(random: Prng, max: number): number {
  return Math.floor(max * random.next() ** 2);
}
