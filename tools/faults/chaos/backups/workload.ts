import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { EngineClient } from "d-engine";
import { acquireLock } from "d-engine/coordination";
import { queue } from "d-engine/jobs";
import { assertNever } from "../../../../src/base/invariant.ts";
import { machineMs, type Prng } from "../../../harness/index.ts";
import { EXPIRING } from "./expected-back.ts";
import type { Moment, Report } from "./history.ts";

const WEIGHTS = {
  put: 10,
  batch: 2,
  txn: 4,
  delete: 2,
  deleteRange: 1,
  expiring: 3,
  lock: 1,
  session: 1,
  job: 3,
};
const twoDaysMs = 2 * 86_400_000;
/** How many calls follow each other quickly after `hurry`. */
const hurriedCalls = 6;
/** The time between other calls. A full load during every wait would swamp a busy machine. */
const tricklePauseMs = 500;

/** Makes random writes of all kinds, and reports those whose response has their revision. */
export class Workload {
  readonly #client: EngineClient;
  readonly #random: Prng;
  readonly #valueBytesMax: number;
  readonly #report: (report: Report) => void;
  readonly #jobs: ReturnType<typeof queue>;
  #isStopped = false;
  #hurriedCalls = 0;

  constructor(
    client: EngineClient,
    random: Prng,
    valueBytesMax: number,
    report: (report: Report) => void,
  ) {
    this.#client = client;
    this.#random = random;
    this.#valueBytesMax = valueBytesMax;
    this.#report = report;
    this.#jobs = queue(client, "work");
  }

  /** Resolves after `stop`, once the last call has ended. */
  async run(): Promise<void> {
    const handler = ({ attempt }: { attempt: number }) => {
      if (attempt === 1 && this.#random.chance(0.2)) throw new Error("the first attempt fails");
      this.#report({ kind: "job" });
      return "done";
    };
    const worker = this.#jobs.work(handler, { concurrency: 2, onError: () => undefined });
    while (!this.#isStopped) {
      // Faults fail calls. The oracle sees whether those took effect.
      await this.#perform(this.#random.weighted(WEIGHTS)).catch(() => undefined);
      const nextMs = machineMs() + tricklePauseMs;
      do await sleep(10);
      while (this.#hurriedCalls === 0 && !this.#isStopped && machineMs() < nextMs);
      this.#hurriedCalls = Math.max(0, this.#hurriedCalls - 1);
    }
    await worker.close();
  }

  hurry(): void {
    this.#hurriedCalls = hurriedCalls;
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #perform(kind: keyof typeof WEIGHTS): Promise<unknown> {
    const [client, random] = [this.#client, this.#random];
    const put = () => this.#write(() => client.put(this.#key(), this.#value()));
    switch (kind) {
      case "put":
        return await put();
      case "batch":
        return await Promise.allSettled(Array.from({ length: random.between(2, 8) }, put));
      case "txn":
        return await this.#write(() => this.#transact());
      case "delete":
        return await client.delete(this.#key());
      case "deleteRange":
        return await client.deleteRange({ prefix: random.pick(["many/", this.#key()]) });
      case "expiring":
        return await this.#write(() => this.#putExpiring());
      case "lock": {
        await using lock = await acquireLock(client, `lock-${process.pid}`, { timeoutMs: 1_000 });
        return await this.#write(() => client.put("token", String(lock.token)));
      }
      case "session": {
        await using session = await client.openSession({ ttlMs: 3_000 });
        const key = `held/${process.pid}`;
        await this.#write(() => session.put(key, this.#value(), { lease: session.id }));
        return await this.#write(() => session.put(this.#key(), this.#value()));
      }
      case "job": {
        const options = { attempts: 3, backoff: { firstMs: 10, maxMs: 10 } };
        return await this.#jobs.add("x".repeat(random.between(0, 2_000)), options);
      }
      default:
        return assertNever(kind);
    }
  }

  /** Writes in either branch. From 256 keys on, a command is applied in parts. */
  #transact() {
    const count = this.#random.pick([1, 3, 10, 300]);
    const puts = Array.from({ length: count }, (_, at) => ({
      kind: "put" as const,
      key: `many/${at}`,
      value: randomBytes(8),
    }));
    const key = this.#key();
    return this.#client
      .txn()
      .if({ key, exists: true })
      .then(...puts, { kind: "delete", keys: key })
      .else({ kind: "put", key, value: this.#value() })
      .commit();
  }

  #putExpiring() {
    const random = this.#random;
    const [prefix, ttlMs] = random.chance(0.5)
      ? [EXPIRING.late, twoDaysMs]
      : [EXPIRING.soon, random.between(50, 3_000)];
    const expiry = random.chance(0.5) ? { ttlMs } : { expiresAt: Date.now() + ttlMs };
    return this.#client.put(`${prefix}${random.between(0, 9)}`, this.#value(), expiry);
  }

  async #write(call: () => Promise<{ readonly revision: number }>): Promise<void> {
    const sent = now();
    const { revision } = await call();
    this.#report({ kind: "write", revision, sent, acknowledged: now() });
  }

  #key(): string {
    return `data/${this.#random.between(0, 199)}`;
  }

  #value(): Uint8Array {
    const [random, max] = [this.#random, this.#valueBytesMax];
    const sizes = { tiny: random.between(0, 64), any: random.between(0, max >> 2), largest: max };
    return randomBytes(sizes[random.weighted({ tiny: 85, any: 13, largest: 2 })]);
  }
}

function now(): Moment {
  return { ms: machineMs(), wallMs: Date.now() };
}
