import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { EngineError } from "../../src/base/errors.ts";
import { elect, type Held, semaphore, tryLock, withLock } from "../../src/coordination/index.ts";
import { repeats } from "../../tools/checks/thorough.ts";
import { type BedClient, type Fate, type Followed, follow, StoreBed } from "./bed/index.ts";

/** One client's request for the contended resource. */
interface Ask {
  readonly client: number;
  readonly atMs: number;
  readonly holdMs: number;
  readonly mode: "wait" | "try";
  readonly giveUpMs: number | undefined;
}

/** A fault that affects one client or the whole cluster. */
interface Fault {
  readonly kind: "cut" | "stop" | "crash" | "watches" | "down" | "compact" | "version";
  readonly client: number;
  readonly atMs: number;
  readonly forMs: number;
}

interface Plan {
  readonly what: "lock" | "election" | "semaphore";
  readonly limit: number;
  readonly ttlMs: number;
  readonly asks: readonly Ask[];
  readonly faults: readonly Fault[];
  /** Seed for the delays and losses of calls. */
  readonly chance: number;
  readonly lossRate: number;
}

const clientCount = 4;
/** All faults and requests start before this time. After it, all faults are healed. */
const troubleMs = 8_000;

const plans: fc.Arbitrary<Plan> = fc.record({
  what: fc.constantFrom("lock", "election", "semaphore"),
  limit: fc.integer({ min: 1, max: 3 }),
  ttlMs: fc.integer({ min: 1_000, max: 3_000 }),
  asks: fc.array(
    fc.record({
      client: fc.nat(clientCount - 1),
      atMs: fc.nat(troubleMs),
      holdMs: fc.integer({ min: 100, max: 2_500 }),
      mode: fc.constantFrom("wait", "wait", "wait", "try"),
      giveUpMs: fc.option(fc.integer({ min: 1, max: 4_000 }), { nil: undefined, freq: 4 }),
    }),
    { minLength: 4, maxLength: 16 },
  ),
  faults: fc.array(
    fc.record({
      kind: fc.constantFrom("cut", "stop", "crash", "watches", "down", "compact"),
      client: fc.nat(clientCount - 1),
      atMs: fc.nat(troubleMs),
      forMs: fc.integer({ min: 300, max: 5_000 }),
    }),
    { minLength: 1, maxLength: 8 },
  ),
  chance: fc.nat(),
  lossRate: fc.constantFrom(0, 0.02, 0.15),
});

/** Two processes are frozen until the faults heal, and make their first request only then. */
const askedAfterAStop: Plan = {
  what: "lock",
  limit: 1,
  ttlMs: 1_000,
  asks: [
    { client: 0, atMs: 7_000, holdMs: 800, mode: "wait", giveUpMs: undefined },
    { client: 2, atMs: 6_000, holdMs: 2_500, mode: "wait", giveUpMs: undefined },
  ],
  faults: [
    { kind: "stop", client: 0, atMs: 5_000, forMs: 5_000 },
    { kind: "stop", client: 2, atMs: 5_000, forMs: 5_000 },
  ],
  chance: 0,
  lossRate: 0,
};

/** A holder is frozen past its lease, and writes again after another process has taken the lock. */
const overtakenWhileFrozen: Plan = {
  ...askedAfterAStop,
  asks: [
    { client: 0, atMs: 0, holdMs: 2_500, mode: "wait", giveUpMs: undefined },
    { client: 1, atMs: 1_000, holdMs: 800, mode: "wait", giveUpMs: undefined },
  ],
  faults: [{ kind: "stop", client: 0, atMs: 2_000, forMs: 5_000 }],
};

/** Totals across all runs, to check that the test exercises the interesting cases. */
const totals = { held: 0, lost: 0, overtaken: 0 };

class Run {
  readonly bed = new StoreBed();
  readonly clients: readonly BedClient[];
  readonly #plan: Plan;
  readonly #crashed = new Set<number>();
  readonly #asked: { readonly ask: Ask; readonly end: Followed<unknown> }[] = [];
  readonly #holders = new Set<Held>();
  readonly #writtenBy: number[] = [];
  /** Descriptions of the violations found. */
  readonly violations: string[] = [];
  #random: number;

  constructor(plan: Plan) {
    this.#plan = plan;
    this.#random = plan.chance;
    this.clients = Array.from({ length: clientCount }, () => this.bed.client());
    for (const client of this.clients) client.fate = () => this.#fate();
    const { clock } = this.bed;
    const apply = this.bed.apply.bind(this.bed);
    this.bed.apply = (bytes) => {
      const outcome = apply(bytes);
      this.#noteWriter();
      return outcome;
    };
    for (const ask of plan.asks) clock.setTimer(ask.atMs, () => this.#ask(ask));
    for (const fault of plan.faults) clock.setTimer(fault.atMs, () => this.#strike(fault));
  }

  async play(): Promise<void> {
    const { bed } = this;
    await bed.clock.advance(troubleMs + 1);
    this.#calm();
    // Let resumed processes send the requests that came due while they were frozen.
    await bed.clock.turn();
    const isQuiet = () => this.#awaited().every(({ end }) => end.isSettled);
    if (!(await bed.clock.advanceUntil(isQuiet, 120_000)))
      this.violations.push("a caller never finished waiting");
    for (const { end } of this.#awaited()) this.#judge(end.error);
    // Idle leases are revoked after one TTL, and those of crashed processes expire.
    await bed.clock.advance(3 * this.#plan.ttlMs + 100);
    for (const key of bed.keys("_coordination/")) this.violations.push(`${key} was left behind`);
    const sorted = [...this.#writtenBy].sort((one, other) => one - other);
    if (this.#limit === 1 && sorted.join() !== this.#writtenBy.join()) {
      this.violations.push(`writes were applied out of token order: ${this.#writtenBy}`);
    }
  }

  get #limit(): number {
    return this.#plan.what === "semaphore" ? this.#plan.limit : 1;
  }

  /** Returns the calls of all processes that have not crashed. */
  #awaited() {
    return this.#asked.filter(({ ask }) => !this.#crashed.has(ask.client));
  }

  #ask(ask: Ask): void {
    const client = this.clients[ask.client];
    if (client === undefined || this.#crashed.has(ask.client)) return;
    // Use the process's own timer, so that a frozen process sends nothing.
    client.clock.setTimer(0, () => {
      this.#asked.push({ ask, end: follow(this.#use(client, ask)) });
    });
  }

  async #use(client: BedClient, { mode, holdMs, giveUpMs }: Ask): Promise<void> {
    const { what, ttlMs } = this.#plan;
    const work = (held: Held) => this.#hold(client, held, holdMs);
    const options = giveUpMs === undefined ? { ttlMs } : { ttlMs, timeoutMs: giveUpMs };
    if (what === "election") {
      await using leadership = await elect(client, "x", options);
      return await work(leadership);
    }
    const permits = semaphore(client, "x", this.#limit);
    if (mode === "wait") {
      if (what === "lock") return await withLock(client, "x", work, options);
      return await permits.withPermit(work, options);
    }
    const trying = what === "lock" ? tryLock(client, "x", options) : permits.tryAcquire(options);
    await using held = await trying;
    if (held !== undefined) await work(held);
  }

  async #hold(client: BedClient, held: Held, holdMs: number): Promise<void> {
    totals.held += 1;
    this.#holders.add(held);
    this.#checkHolders();
    const write = () =>
      held.put("guarded", String(held.token)).catch((error) => this.#judge(error));
    void write();
    await new Promise<void>((resolve) => void client.clock.setTimer(holdMs, resolve));
    if (!held.isHeld) totals.lost += 1;
    await write();
  }

  /**
   * On each acquisition, checks how many processes consider themselves holders by their own clocks.
   */
  #checkHolders(): void {
    const now = [...this.#holders].filter(({ isHeld }) => isHeld);
    if (now.length > this.#limit) {
      this.violations.push(
        `tokens ${now.map(({ token }) => token)} are all held at ${this.bed.clock.nowMs()}`,
      );
    }
  }

  /** Checks that an error is one of those allowed under faults. */
  #judge(error: unknown): void {
    const allowed = ["LOCK_LOST", "WAIT_TIMEOUT", "OUTCOME_UNKNOWN", "CLUSTER_UNAVAILABLE"];
    if (error === undefined) return;
    if (error instanceof EngineError && error.code === "LOCK_LOST") totals.overtaken += 1;
    if (error instanceof EngineError && allowed.includes(error.code)) return;
    this.violations.push(`rejected with ${error}`);
  }

  #strike({ kind, client: at, forMs }: Fault): void {
    const { bed } = this;
    const client = this.clients[at];
    if (client === undefined || this.#crashed.has(at)) return;
    const later = (end: () => void) => void bed.clock.setTimer(forMs, end);
    switch (kind) {
      case "cut":
        client.cut();
        return later(() => client.heal());
      case "stop":
        client.stop();
        return later(() => this.#wake(at));
      case "crash":
        // Requests that it already sent stay in flight.
        client.stop();
        this.#crashed.add(at);
        return;
      case "watches":
        return client.breakWatches(new EngineError("COMPACTED", "the history was compacted"));
      case "down":
        bed.goDown();
        return later(() => bed.comeUp());
      case "compact":
        if (bed.machine.revision > 0) bed.compact(bed.machine.revision);
        return;
    }
  }

  #wake(at: number): void {
    if (this.#crashed.has(at)) return;
    this.clients[at]?.resume((due) => (this.#draw() < 0.5 ? due.reverse() : due));
  }

  #calm(): void {
    this.bed.comeUp();
    for (const [at, client] of this.clients.entries()) {
      this.#wake(at);
      client.heal();
      client.fate = () => ({ thereMs: 1, backMs: 1 });
    }
  }

  #fate(): Fate {
    const isLost = () => this.#draw() < this.#plan.lossRate;
    // Most messages are fast, but a few arrive after their sender has timed out.
    const delayMs = () => 1 + (this.#draw() < 0.05 ? 6_000 : 200) * this.#draw() ** 3;
    return {
      thereMs: isLost() ? undefined : delayMs(),
      backMs: isLost() ? undefined : delayMs(),
    };
  }

  /** Returns a pseudorandom number in [0, 1). */
  #draw(): number {
    this.#random = (Math.imul(this.#random ^ (this.#random >>> 15), 0x2c1b3c6d) + 0x9e3779b9) | 0;
    return ((this.#random ^ (this.#random >>> 13)) >>> 0) / 2 ** 32;
  }

  /** Records the token of the latest stored write. Called after each command. */
  #noteWriter(): void {
    const value = this.bed.machine.get(Buffer.from("guarded"));
    if (value === undefined) return;
    const token = Number(Buffer.from(value).toString());
    if (this.#writtenBy.at(-1) !== token) this.#writtenBy.push(token);
  }
}

describe("locks, elections and semaphores under faults", () => {
  it("never exceed the holder limit or strand a waiter", async () => {
    await fc.assert(
      fc.property(plans, async (plan) => {
        const run = new Run(plan);
        await run.play();
        expect(run.violations).toEqual([]);
      }),
      // Shrinking would exceed the test timeout, and the failing plan would be lost.
      {
        numRuns: repeats(300),
        endOnFailure: true,
        examples: [[askedAfterAStop], [overtakenWhileFrozen]],
      },
    );
    expect(totals.held).toBeGreaterThan(repeats(400));
    // 300 random plans lose about 70 locks, but 60 may lose none. A shorter run therefore relies on
    // the fixed example.
    const floor = repeats(300) === 300 ? 20 : 0;
    expect(totals.lost).toBeGreaterThan(floor);
    expect(totals.overtaken).toBeGreaterThan(floor);
  });
});
