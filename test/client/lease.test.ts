import { beforeEach, describe, expect, it } from "vitest";
import { EngineError } from "../../src/base/errors.ts";
import { AbstractKvClient } from "../../src/client/api/kv/abstract-kv-client.ts";
import type { KvOutcome } from "../../src/client/api/kv/kv-port.ts";
import type { Lease, Watch } from "../../src/client/index.ts";
import { follow } from "../../src/member/node/driver/testing/outcome.ts";
import { VirtualClock } from "../../src/member/node/driver/testing/virtual-clock.ts";
import type { CommandResult, KvCommand, KvQueryResult } from "../../src/wire/codec/kv-command.ts";

/** A client with scripted responses. */
class ScriptedClient extends AbstractKvClient {
  readonly clock: VirtualClock;
  readonly commands: KvCommand[] = [];
  /** Runs before each response, to delay or fail it. */
  answer: (command: KvCommand) => Promise<void> = async () => undefined;
  result: KvQueryResult = { kind: "leases", ids: [] };

  constructor(clock: VirtualClock) {
    super();
    this.clock = clock;
  }

  async execute(command: KvCommand): Promise<KvOutcome> {
    this.commands.push(command);
    await this.answer(command);
    const detail: CommandResult = { kind: "lease", id: 7, ttlMs: 1_000 };
    return { succeeded: true, revision: 3, detail };
  }

  async query(): Promise<KvQueryResult> {
    return this.result;
  }

  put(key: string, value: string, options: { lease: Lease | number; ttlMs?: number }) {
    return this.putWithLease(key, value, options);
  }

  async close(): Promise<void> {
    this.endLeases();
  }

  carry = () => this.#none();
  openSession = () => this.#none();
  watch = (): Watch => this.#none();
  delete = () => this.#none();
  compareAndSwap = () => this.#none();
  getMulti = () => this.#none();
  scanPrefix = () => this.#none();
  listMembers = () => this.#none();
  getLeaderId = () => this.#none();
  watchMembership = () => this.#none();

  #none(): never {
    throw new Error("not used in this test");
  }
}

let clock: VirtualClock;
let client: ScriptedClient;
beforeEach(() => {
  clock = new VirtualClock();
  client = new ScriptedClient(clock);
});

const kinds = () => client.commands.map(({ kind }) => kind);
const reasonOf = ({ lost }: Lease) => (lost.reason as EngineError).code;
const pauseFor = (forMs: number) =>
  new Promise<void>((resolve) => void clock.setTimer(forMs, resolve));

describe("a lease", () => {
  it("is renewed every third of its TTL until it is revoked", async () => {
    const lease = await client.grantLease(1_000);
    expect(lease).toMatchObject({ id: 7, ttlMs: 1_000, isHeld: true });
    await clock.advance(10_050);
    expect(kinds().filter((kind) => kind === "leaseKeepAlive")).toHaveLength(30);
    await lease.revoke();
    expect(client.commands.at(-1)).toEqual({ kind: "leaseRevoke", id: 7 });
    expect([lease.isHeld, lease.lost.aborted, clock.pending]).toEqual([false, true, 0]);
  });

  it("is considered lost within 90% of its TTL after the last successful renewal was sent", async () => {
    const lease = await client.grantLease(1_000);
    await clock.advance(300);
    // From now on, every renewal fails after a delay.
    client.answer = async () => {
      await pauseFor(100);
      throw new EngineError("CLUSTER_UNAVAILABLE", "unreachable");
    };
    await clock.advance(570);
    expect([lease.isHeld, lease.lost.aborted]).toEqual([true, false]);
    await clock.advance(10);
    expect(lease.lost.aborted).toBe(true);
    expect(reasonOf(lease)).toBe("LEASE_NOT_FOUND");
    expect(() => lease.assertHeld()).toThrow(/not renewed in time/);
    client.answer = async () => undefined;
    await clock.advance(5_000);
    expect([lease.isHeld, clock.pending]).toEqual([false, 0]);
  });

  it("measures its TTL from when the request was sent, not from when the response arrived", async () => {
    client.answer = () => pauseFor(200);
    const granting = client.grantLease(1_000, { keepAlive: false });
    await clock.advance(200);
    const lease = await granting;
    await clock.advance(670);
    expect(lease.lost.aborted).toBe(false);
    await clock.advance(20);
    expect(lease.lost.aborted).toBe(true);
  });

  it("survives failed renewals as long as one succeeds in time", async () => {
    const lease = await client.grantLease(1_000);
    let failures = 0;
    client.answer = async () => {
      failures += 1;
      if (failures % 4 !== 0) throw new EngineError("OUTCOME_UNKNOWN", "lost");
    };
    await clock.advance(10_000);
    expect(lease.isHeld).toBe(true);
    expect(failures).toBeGreaterThan(40);
  });

  it("is considered lost right after a process stall, before any timer fires, and stays lost", async () => {
    const lease = await client.grantLease(1_000);
    let answered: (() => void) | undefined;
    client.answer = () =>
      new Promise((resolve) => {
        answered = resolve;
      });
    await clock.advance(400); // a renewal is in flight
    const commands = client.commands.length;
    clock.stall(2_000);
    expect(lease.isHeld).toBe(false);
    await expect(client.put("k", "v", { lease })).rejects.toMatchObject({
      code: "LEASE_NOT_FOUND",
    });
    expect(lease.lost.aborted).toBe(true);
    answered?.();
    await clock.advance(5_000);
    expect(lease.isHeld).toBe(false);
    expect(client.commands.slice(commands)).toEqual([{ kind: "leaseRevoke", id: lease.id }]);
  });

  it("ignores a renewal whose response was delayed by a process stall", async () => {
    const lease = await client.grantLease(1_000);
    client.answer = async () => clock.stall(950);
    await clock.advance(340);
    expect([lease.isHeld, lease.lost.aborted]).toEqual([false, true]);
  });

  it("is lost when the cluster reports LEASE_NOT_FOUND", async () => {
    const lease = await client.grantLease(1_000);
    client.answer = async () => {
      throw new EngineError("LEASE_NOT_FOUND", "expired");
    };
    await clock.advance(350);
    expect(lease.lost.aborted).toBe(true);
    await lease.revoke();
    expect(clock.pending).toBe(0);
  });

  it("is renewed only with keepAlive and only while its client is open", async () => {
    const [kept, once] = [
      await client.grantLease(1_000),
      await client.grantLease(1_000, { keepAlive: false, id: 7 }),
    ];
    await clock.advance(950);
    expect([kept.isHeld, once.isHeld]).toEqual([true, false]);
    await client.close();
    expect(reasonOf(kept)).toBe("CLOSED");
    expect(clock.pending).toBe(0);
  });

  it("can be passed to put as an object or an id", async () => {
    const lease = await client.grantLease(1_000);
    await client.put("k", "v", { lease });
    await client.put("k", "v", { lease: 9 });
    expect(client.commands.slice(1)).toMatchObject([{ lease: 7 }, { lease: 9 }]);
    const both = client.put("k", "v", { lease, ttlMs: 5 });
    await expect(both).rejects.toMatchObject({ code: "INVALID_REQUEST" });
    await lease.revoke();
    await expect(client.put("k", "v", { lease })).rejects.toThrow(/revoked/);
  });

  it("can be looked up by id or listed", async () => {
    const key = Uint8Array.of(1);
    client.result = { kind: "lease", id: 7, ttlMs: 1_000, remainingMs: 300, keys: [key] };
    const status = { id: 7, ttlMs: 1_000, remainingMs: 300, keys: [key] };
    expect(await client.leaseTimeToLive(7, { keys: true })).toEqual(status);
    client.result = { kind: "lease", id: 7, ttlMs: 0, remainingMs: 0, keys: [] };
    expect(await client.leaseTimeToLive(7)).toBeUndefined();
    client.result = { kind: "leases", ids: [4, 7] };
    expect(await client.leases()).toEqual([4, 7]);
  });

  it("rejects a TTL of 0", async () => {
    const refused = follow(client.grantLease(0));
    await clock.turn();
    expect(refused()).toMatchObject({ code: "INVALID_REQUEST" });
    expect(client.commands).toEqual([]);
  });
});

describe("a lease whose renewal gets no response", () => {
  beforeEach(() => {
    client.answer = ({ kind }) =>
      kind === "leaseKeepAlive" ? pauseFor(60_000) : Promise.resolve();
  });

  it("is revoked once its TTL is over, and not before", async () => {
    const lease = await client.grantLease(1_000);
    await clock.advance(990);
    expect([lease.lost.aborted, kinds()]).toEqual([true, ["leaseGrant", "leaseKeepAlive"]]);
    await clock.advance(20);
    expect(kinds().at(-1)).toBe("leaseRevoke");
  });

  it("is not revoked if the caller chose its id, which may have a new owner", async () => {
    await client.grantLease(1_000, { id: 7 });
    await clock.advance(5_000);
    expect(kinds()).not.toContain("leaseRevoke");
  });

  it("is not revoked after the client has closed", async () => {
    await client.grantLease(1_000);
    await clock.advance(950);
    await client.close();
    await clock.advance(5_000);
    expect(kinds()).not.toContain("leaseRevoke");
  });

  it("stops trying to revoke after three TTLs", async () => {
    await client.grantLease(1_000);
    client.answer = () => Promise.reject(new EngineError("CLUSTER_UNAVAILABLE", "down"));
    await clock.advance(4_100);
    const sent = kinds();
    expect(sent.filter((kind) => kind === "leaseRevoke").length).toBeGreaterThan(10);
    await clock.advance(10_000);
    expect(kinds()).toEqual(sent);
  });

  it("lasts longer by exactly the time that cluster time stood still since its grant", async () => {
    await clock.advance(5_000);
    const lease = await client.grantLease(1_000);
    await clock.advance(800);
    // This pause began before the grant, and is reported twice.
    lease.extendByPause(2_000, 300);
    lease.extendByPause(2_000, 300);
    await clock.advance(570);
    expect(lease.isHeld).toBe(true);
    await clock.advance(20);
    expect(lease.isHeld).toBe(false);
    lease.extendByPause(500, 0);
    expect(lease.isHeld).toBe(false);
  });
});
