import type { Prng } from "../../../src/simulator/prng.ts";
import { numbers } from "../queue-bed.ts";

export interface SagaNode {
  kind: string;
  name: string;
  parts?: SagaNode[];
  body?: SagaNode;
  times?: number;
  [more: string]: unknown;
}

export interface Order {
  name: string;
  parts: SagaNode[];
}

/** A request that a service has seen. `of` is the key of the step that an undo is for. */
export interface LedgerEntry {
  order: string;
  kind: "start" | "apply" | "undo";
  name: string;
  key: string;
  of?: string;
  result?: string;
}

/** Draws an order for `runSaga`: a charge, some more steps and waits, and a shipment. */
export function drawOrder(random: Prng, name: string, msMax: number): Order {
  let nodes = 0;
  const node = (kind: string, more: object): SagaNode => ({
    kind,
    name: `${kind}-${nodes++}`,
    ...more,
  });
  const ms = () => Math.floor(msMax * random.next() ** 2);
  const effect = (more?: object) =>
    node("effect", {
      ms: ms(),
      failures: random.chance(0.3) ? random.between(1, 4) : 0,
      isLost: random.chance(0.5),
      attempts: random.chance(0.4) ? random.between(1, 3) : undefined,
      undoFailures: random.pick([0, 0, 0, 0, 0, 1, 3]),
      ...more,
    });
  const wrapped = (body: SagaNode): SagaNode => {
    const kind = random.weighted({ plain: 5, wrap: 1, lock: 1, limit: 1 });
    return kind === "plain"
      ? body
      : node(kind, { body: random.chance(0.5) ? body : node("wrap", { body }) });
  };
  const part = (): SagaNode => {
    const kind = random.weighted({
      effect: 4,
      sleep: 2,
      work: 1,
      throw: 2,
      all: 2,
      repeat: 1,
      insist: 1,
      held: 1,
    });
    if (kind === "effect") return wrapped(effect());
    if (kind === "throw") return node(kind, { times: random.between(1, 4) });
    if (kind === "held")
      return node("lock", { body: node("wrap", { body: node("sleep", { ms: ms() }) }) });
    if (kind === "repeat")
      return node(kind, {
        times: 2,
        body: node("sequence", { parts: [wrapped(effect()), node("sleep", { ms: ms() })] }),
      });
    // A step with `attempts` gets a new key in each round, so the service would repeat a lost request.
    if (kind === "insist")
      return node(kind, {
        body: effect(random.chance(0.5) ? { attempts: undefined } : { isLost: false }),
      });
    if (kind !== "all") return node(kind, { ms: ms() });
    const branch = () =>
      node("sequence", { parts: numbers(random.between(1, 2)).map(() => wrapped(effect())) });
    return node(kind, { parts: [branch(), branch()] });
  };
  const middle = numbers(random.between(0, 4)).map(part);
  return {
    name,
    parts: [wrapped(effect({ name: "charge" })), ...middle, wrapped(effect({ name: "ship" }))],
  };
}

/** Returns how often each effect is in force once the order has completed. */
function effectsOf({ kind, name, parts = [], body, times = 1 }: SagaNode): string[] {
  if (kind === "effect") return [name];
  const once = [...parts, ...(body ? [body] : [])].flatMap(effectsOf);
  return kind === "repeat" ? numbers(times).flatMap(() => once) : once;
}

/** Plays the requests of one order to services that ignore a repeated key. Returns what is wrong. */
export function audit(order: Order, all: readonly LedgerEntry[], isCompleted: boolean): string[] {
  const problems: string[] = [];
  const [seen, undone] = [new Set<string>(), new Set<string>()];
  /** The names by key, in the order in which the steps have started. */
  const started = new Map<string, string>();
  const inForce = new Set<string>();
  const stageOf = (name: string) => order.parts.findIndex((part) => effectsOf(part).includes(name));
  for (const { kind, name, key, of, result } of all.filter((one) => one.order === order.name)) {
    if (kind !== "undo" && undone.has(key))
      problems.push(`${name} has run again with the key of an undone step`);
    if (kind === "start") started.set(key, name);
    else if (kind === "apply" && !seen.has(key)) inForce.add(key);
    else if (kind === "undo" && !seen.has(key)) {
      if (result !== undefined && result !== of)
        problems.push(`the undo of ${name} has got another result`);
      const later = [...inForce].find((other) => stageOf(started.get(other)!) > stageOf(name));
      if (later) problems.push(`${name} was undone before ${started.get(later)}`);
      inForce.delete(of!);
      undone.add(of!);
    }
    if (kind !== "start") seen.add(key);
  }
  const actual = Array.from(inForce, (key) => started.get(key)).sort();
  const expected = isCompleted ? order.parts.flatMap(effectsOf).sort() : [];
  if (String(actual) !== String(expected))
    problems.push(`it has ${isCompleted ? "" : "not "}completed, with [${actual}] in force`);
  return problems;
}
