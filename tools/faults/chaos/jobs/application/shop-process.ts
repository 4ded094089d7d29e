import { join } from "node:path";
import type { SharedEngine } from "d-engine";
import type * as Console from "d-engine/console";
import type { Schedule } from "d-engine/coordination";
import { machineMs } from "../../../../harness/index.ts";
import { readUsage } from "../../leaks/read-usage.ts";
import { diskBytes } from "../../soak/disk-bytes.ts";
import { times } from "../draws.ts";
import { permanentKey } from "../features/actor.ts";
import { Journal } from "../journal.ts";
import { ACCOUNTS, type Order, PRODUCTS } from "./application-plan.ts";
import { type Login, Shop, versionOf } from "./shop.ts";
import type { Account, ShopEvent, StoreSample } from "./shop-events.ts";

/** The calls that a process of the shop serves, for its customers and for its operator. */
export class ShopProcess {
  readonly #engine: SharedEngine;
  readonly #folder: string;
  readonly #load: NodeJS.Require;
  readonly #onError: (error: unknown) => void;
  readonly #journal: Journal<ShopEvent>;
  readonly #shop: Shop;
  #schedule: Schedule | undefined;

  constructor(
    engine: SharedEngine,
    folder: string,
    load: NodeJS.Require,
    onError: (error: unknown) => void,
  ) {
    this.#engine = engine;
    this.#folder = folder;
    this.#load = load;
    this.#onError = onError;
    this.#journal = new Journal(folder);
    this.#shop = new Shop(engine.client(), this.#journal, load);
  }

  install(): Promise<void> {
    return this.#shop.install();
  }

  work(): void {
    this.#schedule = this.#shop.work(this.#onError);
  }

  close(): Promise<void> {
    return this.#engine.close();
  }

  buy(order: Order): Promise<void> {
    return this.#shop.buy(order);
  }

  editProduct(id: number, version: number): Promise<number> {
    return this.#shop.editProduct(id, version);
  }

  async logIn(login: Login): Promise<void> {
    await this.#shop.logins.put(login.token, login, { expiresAt: login.expiresAt });
  }

  async isLoggedIn(token: string): Promise<boolean> {
    return (await this.#shop.logins.get(token)) !== undefined;
  }

  /** Returns the time before which every acknowledged write is said to be in the backup. */
  async savedBeforeMs(): Promise<number> {
    const askedMs = machineMs();
    const lagMs = (await this.#engine.admin.status()).backups?.lagMs;
    // The journal rounds its times.
    return lagMs === undefined ? 0 : askedMs - lagMs - 1;
  }

  /** Only the host returns a sample of the store. */
  async sample(isThorough: boolean): Promise<StoreSample | undefined> {
    const usage = isThorough ? await readUsage() : undefined;
    const store = this.#engine.host?.isSelf ? await this.#sampleStore() : undefined;
    this.#journal.write({ kind: "sample", ...(usage && { usage }), ...(store && { store }) });
    // An application calls this all its life, so it must not leak either.
    if (isThorough)
      await (this.#load("d-engine/console") as typeof Console).checkHealth(this.#engine);
    return store;
  }

  async stopSchedule(): Promise<void> {
    await this.#schedule?.close();
  }

  /** Describes some of the jobs that have not ended. */
  async openJobs(): Promise<string[]> {
    const open: string[] = [];
    for (const [name, queue] of Object.entries(this.#shop.queues)) {
      const { waiting, delayed, active } = await queue.counts();
      if (waiting + delayed + active > 0)
        open.push(`${name} has ${waiting} waiting, ${delayed} delayed and ${active} active jobs`);
    }
    return open;
  }

  /** Ends the retention of jobs and receipts, which would take minutes. */
  async keepNothing(): Promise<void> {
    await this.#shop.keepJobs({ forMs: 1 });
    await this.#engine.client().deleteRange({ prefix: "receipts/" });
  }

  /** Counts logins without reading them, because a read makes the engine remove expired keys. */
  async leftoverKeys(pids: readonly number[]): Promise<string[]> {
    const { entries } = await this.#engine
      .client()
      .range({ prefix: "_coordination/" }, { keysOnly: true });
    const { keys } = await this.#engine.admin.space({ totalsOnly: true });
    const others = keys - entries.length - ACCOUNTS - PRODUCTS;
    const isInUse = (key: string) =>
      key === "schedule/audit/record" ||
      pids.some((pid) => key.includes("/live/worker/") && key.includes(`@${pid}@`));
    const internal = entries.map(({ key }) =>
      Buffer.from(key)
        .toString()
        .replace(/^_coordination\/(jobs\/)?/, ""),
    );
    return [
      ...internal.filter((key) => !permanentKey.test(key) && !isInUse(key)),
      ...(others === 0 ? [] : [`${others} logins or other records`]),
    ];
  }

  async readAll(): Promise<{ accounts: Account[]; versions: number[] }> {
    const accounts = await this.#shop.accounts.getMany(times(ACCOUNTS, String));
    const { entries } = await this.#shop.products.list();
    const products = new Map(entries.map(({ key, value }) => [Number(key), value]));
    return {
      accounts: accounts.filter((account) => account !== undefined),
      versions: times(PRODUCTS, (id) => versionOf(id, products.get(id))),
    };
  }

  async #sampleStore(): Promise<StoreSample> {
    const { pageLiveBytes = 0, pageReads = 0, pageCleanings = 0 } = await this.#engine.metrics();
    return {
      keys: (await this.#engine.admin.space({ totalsOnly: true })).keys,
      dataBytes: await diskBytes(join(this.#folder, "data")),
      backupBytes: await diskBytes(join(this.#folder, "backups")),
      pageFileBytes: await diskBytes(join(this.#folder, "data", "pages")),
      pageLiveBytes,
      pageReads,
      cleanings: pageCleanings,
    };
  }
}
