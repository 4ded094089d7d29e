import { deepStrictEqual, ok, strictEqual } from "node:assert";
import { setTimeout as sleep } from "node:timers/promises";
import type { EngineClient } from "d-engine";
import type * as Coordination from "d-engine/coordination";
import type * as Jobs from "d-engine/jobs";
import { times } from "../draws.ts";
import type { Journal } from "../journal.ts";
import { ACCOUNTS, type Order, PRODUCTS, TICK_SECONDS } from "./application-plan.ts";
import { type Account, emptyAccount, type ShopEvent } from "./shop-events.ts";

export interface Login {
  readonly token: string;
  readonly expiresAt: number;
}

interface Product {
  readonly version: number;
  readonly text: string;
}

/** A repeated request is recognized for this long. */
const receiptMs = 300_000;
/** Ends the message of each error that a handler throws on purpose. */
export const planned = "as planned";

/** An application as the manual teaches it. Every request is safe to repeat. */
export class Shop {
  readonly accounts: Coordination.Records<Account>;
  readonly products: Coordination.Records<Product>;
  readonly logins: Coordination.Records<Login>;
  readonly queues: {
    readonly orders: Jobs.Queue<Order>;
    readonly parcels: Jobs.Queue<Order>;
    readonly audits: Jobs.Queue<null>;
  };
  readonly #receipts: Coordination.Records<number>;
  readonly #client: EngineClient;
  readonly #journal: Journal<ShopEvent>;
  readonly #api: typeof Coordination & typeof Jobs;

  constructor(client: EngineClient, journal: Journal<ShopEvent>, load: NodeJS.Require) {
    this.#client = client;
    this.#journal = journal;
    this.#api = { ...load("d-engine/coordination"), ...load("d-engine/jobs") };
    const { records, queue } = this.#api;
    this.accounts = records(client, "accounts/");
    this.products = records(client, "products/");
    this.logins = records(client, "logins/");
    this.#receipts = records(client, "receipts/");
    // Each kill costs the running jobs an attempt.
    const defaults = { attempts: 10, backoff: { firstMs: 200 } };
    this.queues = {
      orders: queue(client, "orders", { defaults }),
      parcels: queue(client, "parcels", { defaults }),
      audits: queue(client, "audits", { defaults }),
    };
  }

  /** Writes the data that the shop opens with. */
  async install(): Promise<void> {
    await this.keepJobs({ count: 1_000, forMs: 180_000 });
    await Promise.all(times(ACCOUNTS, (id) => this.accounts.put(`${id}`, emptyAccount())));
    for (let from = 0; from < PRODUCTS; from += 500) {
      await this.#api.transact(this.#client, (tx) => {
        for (let id = from; id < from + 500; id++)
          this.products.in(tx).put(`${id}`, productOf(id, 0));
      });
    }
  }

  async keepJobs(retention: Jobs.Retention): Promise<void> {
    const keep = { completed: retention, failed: retention };
    for (const queue of Object.values(this.queues)) await queue.configure({ keep });
  }

  /** Starts the workers, and returns the schedule. */
  work(onError: (error: unknown) => void): Coordination.Schedule {
    const { orders, parcels, audits } = this.queues;
    orders.work((job) => this.#fulfill(job), {
      concurrency: 8,
      onError,
      onFailed: async (tx, { data }) => {
        await this.#add(tx, data.buyer, { cents: data.cents, failed: 1 });
        await this.#add(tx, data.seller, { cents: -data.cents });
      },
    });
    parcels.work(
      (job) =>
        this.#step(job, "pack", {
          onComplete: (tx) => this.#add(tx, job.data.buyer, { parcels: 1 }),
        }),
      { concurrency: 4, onError },
    );
    audits.work(() => this.#audit(), { onError });
    return this.#api.schedule(this.#client, "audit", `*/${TICK_SECONDS} * * * * *`, ({ at }) => {
      const id = at.toISOString();
      this.#journal.write({ kind: "ran", job: id, step: "tick" });
      this.#journal.write({ kind: "recorded", job: id, step: "tick" });
      return audits.add(null, { id });
    });
  }

  async buy(order: Order): Promise<void> {
    const { id, kind, cents } = order;
    const { orders } = this.queues;
    const isNew = await this.#api.transact(this.#client, async (tx) => {
      if ((await this.#receipts.in(tx).get(id)) !== undefined) return false;
      this.#receipts.in(tx).put(id, cents, { expiresAt: Date.now() + receiptMs });
      await orders.add(order, { id, tx });
      return true;
    });
    if (isNew) this.#journal.write({ kind: "ran", job: id, step: "add" });
    this.#journal.write({ kind: "recorded", job: id, step: "add" });
    if (kind === "confirmed") {
      // The signal may come before or after the job has begun to wait.
      await sleep(cents % 1_000);
      await orders.send(id, "confirmed", id);
    }
    if (order.isAwaited) await this.#awaitOutcome(order);
  }

  /** Returns the version that the product had before. */
  async editProduct(id: number, version: number): Promise<number> {
    let before = 0;
    await this.products.update(`${id}`, (product) => {
      before = versionOf(id, product);
      return productOf(id, Math.max(before, version));
    });
    return before;
  }

  async #awaitOutcome({ id, kind }: Order): Promise<void> {
    const { orders } = this.queues;
    if (kind === "plain") {
      const values = new Set<unknown>();
      for await (const event of orders.output(id))
        if (event.kind === "value") values.add(event.value);
      deepStrictEqual([...values], ["charge", "book", "notify"]);
    }
    const outcome = await orders.result(id).catch((error: unknown) => {
      if (error instanceof this.#api.JobFailedError) return "refunded";
      throw error;
    });
    strictEqual(outcome, kind === "refunded" ? kind : `delivered ${id}`);
  }

  async #fulfill(job: Jobs.Job<Order>): Promise<string> {
    const { id, kind, buyer, seller, cents, sleepMs } = job.data;
    await this.#step(job, "charge", { attempts: 3 });
    await this.#step(job, "book", {
      onComplete: async (tx) => {
        await this.#add(tx, buyer, { cents: -cents, booked: 1 });
        await this.#add(tx, seller, { cents });
      },
    });
    if (kind === "confirmed") strictEqual(await job.waitFor("confirmed"), id);
    await job.sleep("cool-off", sleepMs);
    if (kind === "retried" && job.attempt === 1) throw new Error(`no courier, ${planned}`);
    if (kind === "split")
      await job.children(
        "ship",
        this.queues.parcels,
        times(2, () => ({ data: job.data })),
      );
    await this.#step(job, "notify", {});
    if (kind === "refunded") throw new this.#api.PermanentFailure(`out of stock, ${planned}`);
    job.onComplete((tx) => this.#add(tx, buyer, { completed: 1 }));
    return `delivered ${id}`;
  }

  /** A step that stands for a call to another service. */
  async #step(
    job: Jobs.Job<Order>,
    step: string,
    options: Jobs.StepOptions<string>,
  ): Promise<void> {
    const { kind, cents } = job.data;
    const result = await job.step(
      step,
      async (context) => {
        this.#journal.write({ kind: "ran", job: job.id, step });
        job.emit(step);
        await sleep(cents % 200);
        if (options.attempts && kind === "retried" && context.attempt === 1)
          throw new Error(`the bank is down, ${planned}`);
        return `${step} ${job.id}`;
      },
      options,
    );
    strictEqual(result, `${step} ${job.id}`);
    this.#journal.write({ kind: "recorded", job: job.id, step });
  }

  async #add(tx: Coordination.Transaction, id: number, amounts: Partial<Account>): Promise<void> {
    const account = await this.accounts.in(tx).get(`${id}`);
    ok(account, `account ${id} is missing`);
    for (const [field, amount] of Object.entries(amounts))
      account[field as keyof Account] += amount;
    this.accounts.in(tx).put(`${id}`, account);
  }

  async #audit(): Promise<void> {
    const { entries } = await this.accounts.list();
    const cents = entries.reduce((sum, { value }) => sum + value.cents, 0);
    if (cents === 0 && entries.length === ACCOUNTS) return;
    const message = `${entries.length} accounts add up to ${cents} cents`;
    this.#journal.write({ kind: "violation", rule: "money is conserved", message });
  }
}

/** Half of the products fit into a page, and half lie beside it. */
function productOf(id: number, version: number): Product {
  return { version, text: "".padEnd(200 + ((id + version) % 17) * 100, `${id}:${version} `) };
}

/** Throws unless the product is intact. */
export function versionOf(id: number, product: Product | undefined): number {
  ok(product, `product ${id} is missing`);
  deepStrictEqual(product, productOf(id, product.version));
  return product.version;
}
