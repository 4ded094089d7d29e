// @group long
import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import * as fc from "fast-check";
import { beforeAll, expect, it, vi } from "vitest";
import { repeats } from "../../../tools/checks/thorough.ts";
import { recordChoice } from "./catalog/line-records.ts";
import { BackupKey, secretsText } from "./format/backup-key.ts";
import { BackedUpStore } from "./testing/backed-up-store.ts";

// Each restore derives its keys again, and the real scrypt takes a tenth of a second. `vi.mock` would
// not reach the compiled modules, which Node.js loads itself.
beforeAll(() => {
  const scrypt = vi
    .spyOn(crypto, "scrypt")
    .mockImplementation((secret, salt, bytes, _cost, done) =>
      done(null, Buffer.from(crypto.hkdfSync("sha256", secret, salt, "", bytes))),
    );
  syncBuiltinESMExports();
  return () => {
    scrypt.mockRestore();
    syncBuiltinESMExports();
  };
});

const hour = 3_600_000;
const WEIGHTS = {
  write: 60,
  burst: 1,
  lock: 10,
  wait: 15,
  restart: 10,
  crash: 10,
  stop: 10,
  deploy: 15,
  restore: 15,
  undo: 10,
  copy: 10,
  start: 30,
  choose: 25,
  recover: 5,
  rekey: 8,
  comeBack: 25,
  damage: 10,
};
const event = fc.record({
  kind: fc.oneof(
    ...Object.entries(WEIGHTS).map(([kind, weight]) => ({ weight, arbitrary: fc.constant(kind) })),
  ),
  pick: fc.nat(1_000),
  skewMs: fc.constantFrom(0, 0, 0, 5_000, -2 * hour, 9_000 * hour, -9_000 * hour),
});
const settings = fc.record({
  backupLagMs: fc.constantFrom(10_000, 10_000, 0),
  backupsKept: fc.constantFrom(24, 0, 1, 3),
  backupDaysKept: fc.nat(2),
});

/** The keys that a store has written or inherited, and an entry for each time that it went back. */
type History = readonly string[];

interface Machine {
  readonly store: BackedUpStore;
  history: History;
  readonly goesBack?: boolean;
  readonly isCopy?: boolean;
  readonly hasCrashed?: boolean;
}

/** A history that a restore must return or offer. One without writes gives way to those it replaced. */
interface Tip {
  readonly history: History;
  readonly replaced: readonly History[];
}

const keysIn = (history: History) => history.filter((one) => one.startsWith("k")).sort();
const holds = (history: History, part: History) => part.every((one) => history.includes(one));
const one = <Item>(items: readonly Item[], pick: number) => items[pick % items.length];

function keysOf({ machine }: Pick<BackedUpStore, "machine">): History {
  const keys: string[] = [];
  machine.view().walk((key) => keys.push(key) > 0, "");
  return keysIn(keys);
}

/** Runs stores on one target. It predicts each restore from their keys, and knows nothing of links. */
class Operator {
  readonly #first: BackedUpStore;
  readonly #keepsAll: boolean;
  #running: Machine[];
  /** Directories that have been restored or copied, and not yet started. */
  #waiting: Machine[] = [];
  /** Machines that have stopped or crashed, and have kept their disks. */
  readonly #stopped: Machine[] = [];
  /** Every `backupKey` so far, the newest first. */
  #secrets = [""];
  #tips: Tip[] = [];
  /** The restore points that `backUp` has returned. */
  #points: { revision: number; atMs: number; history: History; cluster: string }[] = [];
  /** The keys of the stores that have been in a fork. Their copies may or may not take over. */
  readonly #contested = new Set<string>();
  #count = 0;
  #hasLocked = false;

  constructor(given: { backupLagMs: number; backupsKept: number }) {
    this.#first = new BackedUpStore(given);
    this.#keepsAll = given.backupsKept === 0 || (given.backupsKept === 24 && given.backupLagMs > 0);
    this.#running = [{ store: this.#first, history: [] }];
  }

  async run(kind: string, pick: number, skewMs: number): Promise<void> {
    this.#first.target.nowMs += 1_000;
    const machine = one(this.#running, pick);
    const isForked = this.#tips.length > 1;
    if (kind === "wait") await this.#wait(pick % 7 === 0 ? 60 : pick % 5);
    else if (kind === "start") await this.#start(one(this.#waiting, pick));
    else if (kind === "choose" || kind === "recover") await this.#choose(kind, pick, skewMs);
    else if (kind === "comeBack") await this.#comeBack(pick);
    else if (kind === "damage") await this.#damage(pick);
    else if (kind === "undo") await this.#undo(pick, skewMs);
    else if (kind === "restore" || kind === "deploy") {
      if (isForked) return;
      const restored = await this.#restore({}, this.#tips[0]!.history, skewMs);
      if (kind === "deploy") await this.#start(restored);
    } else if (machine !== undefined) await this.#use(machine, kind, pick);
  }

  async #use(machine: Machine, kind: string, pick: number): Promise<void> {
    const { store, history } = machine;
    if (kind === "write") await this.#write(machine, 1 + (pick % 3), 10);
    if (kind === "burst") await this.#write(machine, 9, 1 << 20);
    if (kind === "copy")
      this.#waiting.push({ store: await store.copied(), history, goesBack: true, isCopy: true });
    if (kind === "restart") {
      store.start();
      await store.backUp();
    }
    if (kind === "rekey") {
      this.#secrets = [`secret ${this.#count++}`, ...this.#secrets];
      store.start({ backupKey: secretsText(this.#secrets) });
      await store.backUp();
    }
    if (kind === "lock") {
      this.#hasLocked = true;
      store.apply({ kind: "leaseGrant", id: 1, ttlMs: 5_000, session: false });
      store.put("lock", "", 1);
      await store.backUp();
    }
    if (kind === "crash") store.put("k-lost");
    if (kind === "stop") await store.stop();
    if (kind === "crash" || kind === "stop") {
      this.#running = this.#running.filter((other) => other !== machine);
      this.#stopped.push({ ...machine, hasCrashed: kind === "crash" });
    }
  }

  get #key() {
    return new BackupKey(this.#secrets);
  }

  /** An old disk is behind if a current store has all of its keys and more, and none has the same. */
  async #comeBack(pick: number): Promise<void> {
    const machine = one([...this.#stopped, ...this.#waiting.filter(({ isCopy }) => isCopy)], pick);
    if (machine === undefined) return;
    const keys = keysIn(machine.history);
    const fuller = this.#tips
      .map(({ history }) => keysIn(history))
      .filter((tip) => holds(tip, keys));
    const isBehind =
      !machine.hasCrashed && fuller.length > 0 && !fuller.some((tip) => holds(keys, tip));
    const standing = await machine.store.standing({ backupKey: secretsText(this.#secrets) });
    // A listing cannot show that a store which went back has only a lock more than this disk. A restore
    // then brings the same keys.
    const hasGoneBack = (history: History) => history.some((one) => one.startsWith("back"));
    const isEqual = ({ history }: Tip) =>
      `${keysIn(history)}` === `${keys}` && hasGoneBack(history);
    if (standing === "behind" && !machine.hasCrashed && this.#hasLocked && this.#tips.some(isEqual))
      return;
    // A disk whose backups have expired may be unknown, or may look like one side of a fork.
    if (this.#keepsAll) expect(standing).toBe(isBehind ? "behind" : "fit");
    else if (standing === "behind") expect(isBehind).toBe(true);
  }

  /** The check passes exactly if the restore does, and then both have all keys. */
  async #damage(pick: number): Promise<void> {
    if (this.#tips.length > 1) return;
    const { target } = this.#first;
    const files = [...target.objects("backup").slice(-2), ...target.objects("piece").slice(-3)];
    const { name } = one(files, pick)!;
    const keys = keysIn(this.#tips[0]!.history);
    target.flipBit(name);
    const checked = await this.#first.check({ key: this.#key }).catch((error) => error);
    const restored = await this.#first.restored({ key: this.#key }).catch((error) => error);
    target.flipBit(name);
    if (restored instanceof Error)
      return expect(checked).toMatchObject({ code: "DATA_CORRUPTION" });
    expect(keysOf(restored)).toEqual(keys);
    expect(checked.summary.store.keys - checked.droppedKeys).toBe(restored.machine.keys);
  }

  async #write(machine: Machine, count: number, bytes: number): Promise<void> {
    const { store } = machine;
    const keys = Array.from({ length: count }, () => `k${this.#count++}`);
    for (const key of keys) {
      store.put("large", Buffer.alloc(bytes));
      store.put(key);
    }
    store.put("large");
    store.apply({ kind: "compact", revision: store.machine.revision });
    const history = [...machine.history, ...keys];
    machine.history = history;
    const revision = await store.backUp();
    const [name] = [...store.target.files.keys()]
      .filter((one) => /(log|shot)(\.enc)?$/.test(one))
      .slice(-1);
    const line = name!.split("-")[3]!;
    const atMs = store.target.nowMs + store.skewMs;
    this.#points.push({
      revision,
      atMs,
      history,
      cluster: line.includes("_") ? line : `${line}_0`,
    });
    const rivals = this.#tips.filter(
      (tip) => ![tip.history, ...tip.replaced].some((part) => holds(history, part)),
    );
    this.#tips = [...rivals, { history, replaced: [] }];
  }

  async #wait(hours: number): Promise<void> {
    // A directory whose own backups have expired cannot show that it went back, and only competes.
    if (!this.#keepsAll) this.#waiting = this.#waiting.filter(({ goesBack }) => !goesBack);
    for (let count = 0; count < hours; count++) {
      this.#first.target.nowMs += hour;
      for (const { store } of this.#running) await store.after(0);
    }
  }

  async #restore(options: object, history: History, skewMs: number, goesBack = false) {
    const clock = { wallMs: () => this.#first.target.nowMs + skewMs };
    const store = await this.#first.restored({ ...options, clock, key: this.#key });
    store.skewMs = skewMs;
    expect(keysOf(store)).toEqual(keysIn(history));
    this.#waiting.push({ store, history, goesBack });
    return this.#waiting.at(-1);
  }

  async #undo(pick: number, skewMs: number): Promise<void> {
    if (!this.#keepsAll || this.#tips.length > 1) return;
    const { revision, atMs, history, cluster } = one(this.#points, pick)!;
    const until = pick < 500 ? { kind: "revision", revision } : { kind: "time", atMs };
    await this.#restore({ until, cluster }, history, skewMs, true);
  }

  async #start(machine: Machine | undefined): Promise<void> {
    if (machine === undefined || (machine.goesBack && this.#tips.length > 1)) return;
    this.#waiting = this.#waiting.filter((other) => other !== machine);
    if (machine.isCopy && this.#contested.has(`${keysIn(machine.history)}`)) return;
    this.#running.push(machine);
    machine.store.start();
    await machine.store.backUp();
    const [tip] = this.#tips as [Tip];
    if (!machine.goesBack) return;
    const isSame = `${keysIn(tip.history)}` === `${keysIn(machine.history)}`;
    machine.history = isSame ? tip.history : [...machine.history, `back${this.#count++}`];
    if (!isSame)
      this.#tips = [{ history: machine.history, replaced: [tip.history, ...tip.replaced] }];
  }

  async #choose(kind: string, pick: number, skewMs: number): Promise<void> {
    if (this.#tips.length === 1) return;
    const { target } = this.#first;
    const cluster = one(await this.#offered(), pick)!;
    const keys = keysOf(await this.#first.load({ cluster, key: this.#key }));
    for (const { history } of this.#tips) this.#contested.add(`${keysIn(history)}`);
    this.#tips = this.#tips.filter(({ history }) => `${keysIn(history)}` === `${keys}`);
    if (kind === "choose")
      await recordChoice(target.open(), { cluster, nowMs: target.nowMs + skewMs });
    else await this.#start(await this.#restore({ cluster }, this.#tips[0]!.history, skewMs));
  }

  /** Resolves to the values of `--cluster` that a restore asks for, or to `[""]`. */
  async #offered(): Promise<string[]> {
    const error = await this.#first.load({ key: this.#key }).then(
      () => undefined,
      (thrown: Error) => thrown,
    );
    if (error === undefined) return [""];
    expect(error.message).toContain("d-engine snapshot choose");
    return error.message.match(/(?<=--cluster )\w+/g)!;
  }

  async check(): Promise<void> {
    const found: string[] = [];
    for (const cluster of await this.#offered())
      found.push(`${keysOf(await this.#first.load({ cluster, key: this.#key }))}`);
    expect(found.sort()).toEqual(this.#tips.map(({ history }) => `${keysIn(history)}`).sort());
  }

  /** Each running store knows of a fork, and has lost no backup to another store. */
  async checkRunning(): Promise<void> {
    for (const { store } of this.#running) {
      await store.backUp();
      expect(store.scheduler.report().conflict?.isFork ?? false).toBe(this.#tips.length > 1);
      expect(store.lines.join()).not.toMatch(/has lost|failed/);
    }
  }
}

/** Histories that once ended in a wrong result: `backupsKept`, and then each event as KIND:PICK:SKEW. */
const FOUND = [
  "24 restore write deploy start copy start write:174 recover:129 crash write:221 write",
  "24 crash undo start write undo stop undo start start write:7",
  "24 copy start restart restart write copy start write",
  "24 deploy write restore crash deploy write recover start write",
  "1 copy write start restore:0:9000 wait lock:217 start",
  "1 restore crash deploy:0:-9000 wait start write stop",
  "1 wait deploy copy:471 write start restart",
  "1 lock restore stop deploy write wait start",
  "1 restore stop wait:1 deploy wait start write:85",
  "24 copy start write copy write:561 write:3 write comeBack undo",
  "24 copy lock copy write start:341 comeBack",
];

function exampleOf(text: string) {
  const [kept, ...events] = text.split(" ").map((word) => word.split(":"));
  const given = { backupLagMs: 10_000, backupsKept: Number(kept), backupDaysKept: 0 };
  return [
    given,
    events.map(([kind, pick = 0, hours = 0]) => ({
      kind,
      pick: Number(pick),
      skewMs: Number(hours) * hour,
    })),
  ];
}

it("after each event of an operator's history, a restore has the right data or names the choice", async () => {
  const events = fc.array(event, { minLength: 1, maxLength: 50, size: "max" });
  const property = fc.property(settings, events, async (given, history) => {
    const operator = new Operator(given);
    await operator.run("write", 0, 0);
    for (const { kind, pick, skewMs } of history) {
      await operator.run(kind, pick, skewMs);
      await operator.check();
    }
    await operator.checkRunning();
  });
  await fc.assert(property, {
    examples: FOUND.map(exampleOf),
    numRuns: repeats(100),
  });
}, 300_000);
