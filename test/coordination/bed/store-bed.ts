import { EngineError } from "../../../src/base/errors.ts";
import { logIndex } from "../../../src/base/ids.ts";
import type { Consistency } from "../../../src/client/index.ts";
import { VirtualClock } from "../../../src/member/node/driver/testing/virtual-clock.ts";
import type { LocalWatch, WatchSpec } from "../../../src/member/node/watch/local-watch.ts";
import { WATCH_DEFAULTS } from "../../../src/member/node/watch/watch-bounds.ts";
import { WatchHub } from "../../../src/member/node/watch/watch-hub.ts";
import { KvStateMachine } from "../../../src/store/kv/kv-state-machine.ts";
import type { WriteOutcome } from "../../../src/store/kv/write-outcome.ts";
import type { KvQuery, KvQueryResult } from "../../../src/wire/codec/kv-command.ts";
import { Slab } from "../../../src/wire/codec/slab.ts";
import { appendStamp, encodeKvWrite } from "../../../src/wire/codec/write-marks.ts";
import { BedClient } from "./bed-client.ts";

/** How often the leader checks for expired leases. */
const expiryTickMs = 20;

/**
 * A fake cluster on virtual time. It runs the real state machine and watches, and applies encoded
 * commands in a single order. Faults are injected through the clients.
 *
 * @example
 * const bed = new StoreBed();
 * const [a, b] = [bed.client(), bed.client()];
 * const done = withLock(a, "x", work);
 * await bed.clock.advance(100);
 */
export class StoreBed {
  readonly clock = new VirtualClock();
  readonly machine = new KvStateMachine();
  readonly clients: BedClient[] = [];
  /** How many revisions non-linearizable reads lag behind. */
  staleBy = 0;
  readonly #slab = new Slab();
  #hub = this.#newHub();
  #index = 0;
  #isDown = false;
  /** Total cluster downtime, which does not count toward lease TTLs (rule: cluster-time). */
  #downMs = 0;
  #downSinceMs = 0;

  constructor() {
    this.#tick();
  }

  client(): BedClient {
    const client = new BedClient(this, this.clients.length + 1);
    this.clients.push(client);
    return client;
  }

  get isDown(): boolean {
    return this.#isDown;
  }

  /** Stops all servers: requests go unanswered, watches break and cluster time stops. */
  goDown(): void {
    if (this.#isDown) return;
    this.#isDown = true;
    this.#downSinceMs = this.clock.nowMs();
    this.#hub.close(new EngineError("CLUSTER_UNAVAILABLE", "the cluster is down"));
  }

  comeUp(): void {
    if (!this.#isDown) return;
    this.#isDown = false;
    this.#downMs += this.clock.nowMs() - this.#downSinceMs;
    this.#hub = this.#newHub();
    for (const client of this.clients) client.pumpWatches();
  }

  /** Applies a client's command as a leader would. Throws if the command is rejected. */
  apply(bytes: Uint8Array): WriteOutcome {
    const { machine } = this;
    machine.validateClient(bytes);
    const isTimed = machine.demandsOf(bytes).stamp;
    const command = isTimed ? appendStamp(this.#slab, bytes, this.#clusterMs()) : bytes;
    machine.validate(command);
    const outcome = this.#enter(command);
    const { refusal } = outcome;
    if (refusal !== undefined) throw new EngineError(refusal.code, refusal.message);
    return outcome;
  }

  query(query: KvQuery, consistency: Consistency | undefined): KvQueryResult {
    const { machine, staleBy } = this;
    const isFresh = consistency === "linearizable" || consistency === "lease" || staleBy === 0;
    if (isFresh || query.kind !== "range" || query.revision !== 0) {
      return machine.query(query, answerBytesMax, this.#clusterMs());
    }
    const revision = Math.max(machine.oldestRevision, machine.revision - staleBy, 1);
    return { ...machine.query({ ...query, revision }, answerBytesMax), revision } as KvQueryResult;
  }

  watch(spec: WatchSpec): LocalWatch {
    return this.#hub.watch(spec);
  }

  /** Discards the history before this revision. */
  compact(revision: number): void {
    this.#enter(encodeKvWrite(this.#slab, { kind: "compact", revision }));
  }

  /** Returns the stored keys as strings. */
  keys(prefix = ""): string[] {
    const { entries } = this.machine.scanPrefix(Buffer.from(prefix));
    return entries.map(({ key }) => Buffer.from(key).toString());
  }

  #enter(command: Uint8Array): WriteOutcome {
    this.#index += 1;
    return this.machine.apply(logIndex(this.#index), command);
  }

  #clusterMs(): number {
    const untilMs = this.#isDown ? this.#downSinceMs : this.clock.nowMs();
    return Math.floor(untilMs - this.#downMs);
  }

  #tick(): void {
    this.clock.setTimer(expiryTickMs, () => {
      const command = this.#isDown ? undefined : this.machine.expiredAt(this.#clusterMs());
      if (command !== undefined) {
        const bytes = encodeKvWrite(this.#slab, command);
        this.#enter(appendStamp(this.#slab, bytes, this.#clusterMs()));
      }
      this.#tick();
    });
  }

  #newHub(): WatchHub {
    return new WatchHub({
      source: this.machine,
      clock: this.clock,
      options: { ...WATCH_DEFAULTS, watchProgressMs: 1_000 },
      keyBytesMax: this.machine.limits.keyBytesMax,
    });
  }
}

const answerBytesMax = 1_000_000;
