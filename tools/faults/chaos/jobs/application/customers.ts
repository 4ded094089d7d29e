import { machineMs, Prng } from "../../../../harness/index.ts";
import { OpenLoop } from "../../soak/open-loop.ts";
import type { Journal } from "../journal.ts";
import type { RoundControl } from "../round-control.ts";
import {
  type ApplicationOptions,
  drawOrder,
  longestWaitMs,
  ORDERS_PER_SECOND,
  type Order,
  PRODUCTS,
  VISITS_PER_SECOND,
} from "./application-plan.ts";
import type { Machine } from "./machine.ts";
import type { Login } from "./shop.ts";
import type { ShopEvent } from "./shop-events.ts";

type Acknowledged<T> = T & { readonly atMs: number };

/** Sends requests at a fixed rate, and remembers what the shop has acknowledged. */
export class Customers {
  readonly counts = { visits: 0, expiredLogins: 0 };
  readonly #options: ApplicationOptions;
  readonly #machine: Machine;
  readonly #control: RoundControl;
  readonly #journal: Journal<ShopEvent>;
  readonly #bought: Acknowledged<{ order: Order }>[] = [];
  readonly #edits = new Map<number, Acknowledged<{ version: number }>>();
  readonly #logins = new Map<number, Acknowledged<Login>>();
  readonly #repeats: Promise<void>[] = [];

  constructor(
    options: ApplicationOptions,
    machine: Machine,
    control: RoundControl,
    journal: Journal<ShopEvent>,
  ) {
    this.#options = options;
    this.#machine = machine;
    this.#control = control;
    this.#journal = journal;
  }

  /** Resolves once `signal` has aborted and every request has its response. */
  async run(signal: AbortSignal): Promise<void> {
    const loop = (
      name: string,
      perSecond: number,
      send: (random: Prng, serial: number) => Promise<void>,
    ) => {
      const random = new Prng(this.#options.seed).split(name);
      let serial = 0;
      // New customers are turned away while no process is up.
      const call = async () => {
        if (this.#machine.serving.length > 0)
          await this.#control.inBackground(send(random, ++serial));
      };
      return new OpenLoop({ perSecond, inFlightMax: 200, lateMsMax: 5_000, call }).run(signal);
    };
    await Promise.all([
      loop("orders", ORDERS_PER_SECOND, (random, serial) => this.#order(random, serial)),
      loop("visits", VISITS_PER_SECOND, (random, serial) => this.#visit(random, serial)),
    ]);
    await Promise.all(this.#repeats);
  }

  /** Repeats the orders that the backup may lack, and forgets the other writes of that time. */
  allowLoss(savedBeforeMs: number): void {
    for (const writes of [this.#edits, this.#logins])
      for (const [key, { atMs }] of writes) if (atMs >= savedBeforeMs) writes.delete(key);
    for (const { order, atMs } of this.#bought)
      if (atMs >= savedBeforeMs) this.#repeats.push(this.#control.inBackground(this.#buy(order)));
  }

  checkProduct(id: number, version: number, acknowledged = this.#versionOf(id)): void {
    if (version >= acknowledged) return;
    const message = `product ${id} has version ${version} after version ${acknowledged}`;
    this.#control.stop("an acknowledged write stays", message);
  }

  #versionOf(product: number): number {
    return this.#edits.get(product)?.version ?? 0;
  }

  #order(random: Prng, serial: number): Promise<void> {
    const order = { ...drawOrder(random, this.#options.minutes), id: `order-${serial}` };
    this.#journal.write({ kind: "ordered", order });
    return this.#buy(order);
  }

  async #buy(order: Order): Promise<void> {
    await this.#machine.request((shop) => shop.call("buy", order));
    this.#bought.push({ order, atMs: machineMs() });
  }

  async #visit(random: Prng, serial: number): Promise<void> {
    const lifeMs = longestWaitMs(this.#options.minutes);
    const product = random.below(PRODUCTS);
    // About half of these logins have expired.
    const earlier = serial - random.below((2 * VISITS_PER_SECOND * lifeMs) / 1_000);
    const login = { token: `${random.uint32()}-${serial}`, expiresAt: Date.now() + lifeMs };
    await this.#machine.request((shop) => shop.call("logIn", login));
    this.#logins.set(serial, { ...login, atMs: machineMs() });
    await this.#machine.request(async (shop) => {
      const acknowledged = this.#versionOf(product);
      this.checkProduct(product, await shop.call("editProduct", product, serial), acknowledged);
    });
    this.#edits.set(product, { version: serial, atMs: machineMs() });
    await this.#checkLogin(earlier);
    this.counts.visits += 1;
  }

  #checkLogin(serial: number): Promise<void> {
    return this.#machine.request(async (shop) => {
      const login = this.#logins.get(serial);
      if (login === undefined) return;
      const askedAt = Date.now();
      const exists = await shop.call("isLoggedIn", login.token);
      if (!exists) this.counts.expiredLogins += 1;
      const wrongByMs = exists ? askedAt - login.expiresAt : login.expiresAt - Date.now();
      if (wrongByMs <= 0) return;
      const how = exists ? `exists ${wrongByMs} ms after` : `is gone ${wrongByMs} ms before`;
      this.#control.stop("a record lasts until it expires", `login ${login.token} ${how} its end`);
    });
  }
}
