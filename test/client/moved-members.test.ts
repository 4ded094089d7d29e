import { beforeEach, describe, expect, it } from "vitest";
import { nodeId } from "../../src/base/ids.ts";
import { InboundStream } from "../../src/client/connections/inbound-stream.ts";
import type { RemoteClient } from "../../src/client/index.ts";
import type {
  ClientTransport,
  TransportStreamOptions,
} from "../../src/client/protocol/client-transport.ts";
import { connectOver } from "../../src/client/remote/connect.ts";
import { VirtualClock } from "../../src/member/node/driver/testing/virtual-clock.ts";

/** The current member addresses. The first is the leader. */
let members: string[];
/** DNS aliases for member addresses. */
let names: Map<string, string>;
let called: string[];
/** The number of metadata requests made by the client. */
let metadataRequests: number;
/** The timeout of each attempt to open a stream. */
let waits: number[];
let clock: VirtualClock;
let client: RemoteClient;

const transport = {
  call: async (address: string, { kind }: { readonly kind: string }) => {
    called.push(address);
    if (kind === "metadata") metadataRequests += 1;
    const at = members.indexOf(names.get(address) ?? address);
    const failed = (failure: object) => ({ kind: "failed", failure });
    if (at < 0) return failed({ kind: "unreachable", message: `${address}: unreachable` });
    if (kind === "metadata") {
      const nodes = members.map((where, index) => ({ id: nodeId(index + 1), address: where }));
      return { kind: "answered", result: { members: nodes, leaderId: nodeId(1), version: 1 } };
    }
    if (at === 0) return { kind: "answered", result: { succeeded: true, revision: 1 } };
    const leader = { leaderId: nodeId(1), address: members[0] };
    return failed({ kind: "refused", code: "NOT_LEADER", message: "no", leader });
  },
  open: (address: string, _: object, options: TransportStreamOptions) => {
    waits.push(options.timeoutMs);
    return new InboundStream({ ...options, address, clock });
  },
  isConnected: (address: string) => members.includes(address),
  retain: () => undefined,
  close: async () => undefined,
} as unknown as ClientTransport;

beforeEach(async () => {
  members = ["a:1", "b:1", "c:1"];
  names = new Map();
  called = [];
  metadataRequests = 0;
  waits = [];
  clock = new VirtualClock();
  const ports = { transport, clock, random: { next: () => 0.5 } };
  client = await connectOver(ports, ["a:1", "any:1"], { timeoutMs: 5_000 });
});

async function put(): Promise<unknown> {
  const written = client.put("k", "v").then(() => "written", String);
  await clock.advance(5_000);
  return await written;
}

describe("a client of a cluster whose members change address", () => {
  it("rediscovers the members when only one known address is still valid", async () => {
    members = ["a:2", "b:2", "c:1"];
    expect(await put()).toBe("written");
    expect(await put()).toBe("written");
    // By now the client has refreshed the member addresses.
    members = ["a:3", "b:2", "c:3"];
    called = [];
    expect(await put()).toBe("written");
    expect(called).toContain("b:2");
    expect(called.at(-1)).toBe("a:3");
  });

  it("falls back to its original endpoints when no member responds", async () => {
    members = ["a:2", "b:2", "c:2"];
    expect(await put()).toContain("unreachable");
    names.set("any:1", "b:2");
    expect(await put()).toBe("written");
  });

  it("does not refresh the member list while all members are connected", async () => {
    const before = metadataRequests;
    for (let calls = 0; calls < 10; calls += 1) expect(await put()).toBe("written");
    expect(metadataRequests).toBe(before);
  });

  it("refreshes the member list even if it only has watches open", async () => {
    const ending = new AbortController();
    client.watch("k", { signal: ending.signal });
    const before = metadataRequests;
    await clock.advance(5_000);
    expect(metadataRequests).toBe(before);
    members = ["a:1", "b:2", "c:1"];
    await clock.advance(5_000);
    expect(metadataRequests).toBeGreaterThan(before);
    ending.abort();
  });

  it("keeps track of members that move one after another", async () => {
    const ending = new AbortController();
    client.watch("k", { signal: ending.signal });
    for (let move = 0; move < 12; move += 1) {
      members[move % 3] = `moved-${move}:1`;
      await clock.advance(3_000);
    }
    expect(await put()).toBe("written");
    ending.abort();
  });
});

it("does not let watches with short timeouts shorten the attempts of a watch without a timeout", async () => {
  const patient = client.watch("k");
  const failures: Promise<unknown>[] = [];
  for (let at = 0; at < 12; at++) {
    const short = client.watch(`short ${at}`);
    failures.push(short.ready().catch(({ code }) => code));
    await clock.advance(1_500);
  }
  expect(waits.length).toBeGreaterThan(3);
  expect(Math.min(...waits)).toBeGreaterThanOrEqual(1_000);
  // The short watches time out, while the other keeps waiting.
  expect(await Promise.all(failures.slice(0, 6))).toEqual(Array(6).fill("CLUSTER_UNAVAILABLE"));
  expect(patient.refusal?.code).toBe("CLUSTER_UNAVAILABLE");
  await client.close();
});
