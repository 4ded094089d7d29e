// @group processes
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { rateLimitStore } from "../../src/adapters/express-rate-limit/index.ts";
import { resolveConnectOptions } from "../../src/client/connections/connect-options.ts";
import { grpcPorts } from "../../src/client/connections/default-ports.ts";
import { NodeConnections } from "../../src/client/connections/node-connections.ts";
import { connect, type EngineClient } from "../../src/client/index.ts";
import type {
  TransportCallOptions,
  TransportMethod,
  TransportRequestOf,
  TransportStreamKind,
  TransportStreamOptions,
  TransportStreamRequestOf,
} from "../../src/client/protocol/client-transport.ts";
import { connectOver } from "../../src/client/remote/connect.ts";
import {
  counter,
  elect,
  type Leadership,
  observe,
  runAsLeader,
  semaphore,
  transact,
  tryLock,
  withLock,
} from "../../src/coordination/index.ts";
import { EmbeddedEngine } from "../../src/index.ts";
import { freePort } from "../../tools/harness/index.ts";

/** Tests the coordination recipes against a real node, both embedded and over the network. */

let dataDir: string;
let address: string;
let engine: EmbeddedEngine;

beforeAll(async () => {
  dataDir = mkdtempSync(join(tmpdir(), "d-engine-"));
  address = `127.0.0.1:${await freePort()}`;
  engine = await EmbeddedEngine.start({ dataDir, listen: address, segmentBytes: 4 * 1024 * 1024 });
  await engine.waitReady({ timeoutMs: 20_000 });
});

afterAll(async () => {
  await engine.close();
  rmSync(dataDir, { recursive: true });
});

const kinds: { readonly name: string; readonly make: () => Promise<EngineClient> }[] = [
  { name: "embedded", make: async () => engine.client() },
  { name: "connected", make: () => connect([address]) },
];

describe.each(kinds)("coordination primitives on a client ($name)", ({ name, make }) => {
  let client: EngineClient;
  let other: EngineClient;
  beforeAll(async () => {
    client = await make();
    other = await connect([address]);
  });
  afterAll(async () => {
    await client.close();
    await other.close();
  });

  it("commit a transaction, add to a counter and count a request", async () => {
    await transact(client, async (tx) => tx.put(`${name}/transacted`, "yes"));
    expect(await other.getString(`${name}/transacted`)).toBe("yes");
    await using visits = counter(client, name);
    expect(await Promise.all([visits.add(2), visits.add()])).toEqual([2, 3]);
    const store = rateLimitStore(client, { prefix: `${name}/limits/` });
    expect(await store.increment("ann")).toMatchObject({ totalHits: 1 });
  });

  it("grant a lock to one holder at a time, with increasing fencing tokens", async () => {
    const key = `${name}/counter`;
    const tokens: number[] = [];
    const add = (by: EngineClient) =>
      withLock(by, `${name}/counting`, async (lock) => {
        tokens.push(lock.token);
        const before = Number((await by.getString(key)) ?? "0");
        await lock.put(key, String(before + 1));
      });
    await Promise.all(Array.from({ length: 20 }, (_, at) => add(at % 2 === 0 ? client : other)));
    expect(await client.getString(key)).toBe("20");
    expect(tokens).toEqual([...tokens].sort((one, next) => one - next));
    expect(new Set(tokens).size).toBe(20);
  });

  it("refuse to grant a held lock and reject writes from a holder that lost it", async () => {
    const first = await tryLock(client, `${name}/x`);
    expect(await tryLock(other, `${name}/x`)).toBeUndefined();
    // Simulate a lease that expired without the holder noticing.
    const held = await other.range({ prefix: "_coordination/lock/" }, { keysOnly: true });
    for (const { key } of held.entries) await other.delete(key);
    await using next = await tryLock(other, `${name}/x`);
    expect(next?.token).toBeGreaterThan(first!.token);
    await expect(first!.put(`${name}/fenced`, "stale")).rejects.toMatchObject({
      code: "LOCK_LOST",
    });
    expect([first!.isHeld, first!.signal.aborted]).toEqual([false, true]);
    await next!.put(`${name}/fenced`, "fresh");
    expect(await client.getString(`${name}/fenced`)).toBe("fresh");
    await first!.release();
  });

  it("enforce a semaphore's limit and reject a conflicting limit", async () => {
    let inside = 0;
    let most = 0;
    const work = async () => {
      inside += 1;
      most = Math.max(most, inside);
      await client.put(`${name}/work`, "");
      inside -= 1;
    };
    const permits = [client, other].map((by) => semaphore(by, `${name}/three`, 3));
    await Promise.all(Array.from({ length: 18 }, (_, at) => permits[at % 2]!.withPermit(work)));
    expect([inside, most]).toEqual([0, 3]);
    await using permit = await permits[0]!.tryAcquire();
    expect(permit?.isHeld).toBe(true);
    const wrong = semaphore(other, `${name}/three`, 4).tryAcquire();
    await expect(wrong).rejects.toMatchObject({ code: "INVALID_REQUEST" });
  });

  it("elect candidates in turn and notify observers", async () => {
    const election = `${name}/leader`;
    const leaders = observe(other, election);
    const nextLeader = async () => {
      const { value: leader } = await leaders.next();
      return leader && Buffer.from(leader.value).toString();
    };
    expect(await nextLeader()).toBeUndefined();
    const first = await elect(client, election, { value: "one" });
    expect(await nextLeader()).toBe("one");
    const second = elect(other, election, { value: "two" });
    await first.proclaim("one, port 2");
    expect(await nextLeader()).toBe("one, port 2");
    await first.resign();
    await using next = await second;
    expect(next.token).toBeGreaterThan(first.token);
    expect(await nextLeader()).toBe("two");
    await leaders.return?.();
  });

  it("run the leader's callback on one of two clients and fail over when that client closes", async () => {
    const election = `${name}/work`;
    const [leaving, staying] = [await make(), other];
    const led = (by: EngineClient, signal?: AbortSignal) => {
      let began: (leadership: Leadership) => void;
      const leadership = new Promise<Leadership>((resolve) => {
        began = resolve;
      });
      const ended = runAsLeader(
        by,
        election,
        (held) => {
          began(held);
          return new Promise<string>((resolve) => {
            held.signal.addEventListener("abort", () => resolve("told"), { once: true });
          });
        },
        signal === undefined ? { ttlMs: 1_000 } : { signal },
      );
      return { leadership, ended };
    };
    const one = led(leaving);
    const first = await one.leadership;
    const shutdown = new AbortController();
    const two = led(staying, shutdown.signal);
    await leaving.close();
    await expect(one.ended).rejects.toMatchObject({ code: "CLOSED" });
    expect([first.isHeld, first.signal.aborted]).toEqual([false, true]);
    const second = await two.leadership;
    expect(second.token).toBeGreaterThan(first.token);
    shutdown.abort();
    expect(await two.ended).toBe("told");
  });
});

/** Records each request sent to the node. */
class CountingTransport extends NodeConnections {
  readonly calls: string[] = [];

  override call<Method extends TransportMethod>(
    address: string,
    request: TransportRequestOf<Method>,
    options: TransportCallOptions,
  ) {
    this.calls.push(request.kind);
    return super.call<Method>(address, request, options);
  }

  override open<Kind extends TransportStreamKind>(
    address: string,
    request: TransportStreamRequestOf<Kind>,
    options: TransportStreamOptions,
  ) {
    this.calls.push(`stream: ${request.kind}`);
    return super.open<Kind>(address, request, options);
  }
}

it("acquires and releases an uncontended lock in two round trips and two writes", async () => {
  const options = resolveConnectOptions([address]);
  const ports = grpcPorts(options);
  const transport = new CountingTransport(options, ports);
  await using client = await connectOver({ transport, ...ports }, [address]);
  await withLock(client, "first", () => undefined); // grants the lease
  const { revision: before } = await client.put("before", "");
  transport.calls.length = 0;
  await withLock(client, "second", () => undefined);
  expect(transport.calls).toEqual(["write", "write"]);
  const { revision: after } = await client.put("after", "");
  expect(after - before).toBe(3);
});
