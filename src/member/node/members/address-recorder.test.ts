import { beforeEach, describe, expect, it } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import { nodeId } from "../../../base/ids.ts";
import { silentLogger } from "../../../base/ports/logger.ts";
import type { Member } from "../../../raft/membership/configuration.ts";
import { decodeSystemCommand, type Place } from "../driver/membership/system-command.ts";
import { VirtualClock } from "../driver/testing/virtual-clock.ts";
import { AddressRecorder } from "./address-recorder.ts";

let clock: VirtualClock;
let members: Member[];
let announced: Map<number, Place>;
let unreached: Set<string>;
let leads: boolean;
let proposed: string[];
/** Settles the proposal in flight. */
let answer: { resolve(): void; reject(error: Error): void };
let recorder: AddressRecorder;
beforeEach(() => {
  clock = new VirtualClock();
  members = [1, 2, 3].map((id) => ({ id: nodeId(id), address: `a:${id}`, status: "active" }));
  announced = new Map();
  unreached = new Set();
  leads = true;
  proposed = [];
  recorder = new AddressRecorder({
    announced: (id) => announced.get(id),
    isReachedAt: (_, address) => !unreached.has(address),
    members: () => members,
    instanceOf: (id) => (id === 3 ? undefined : String(id).repeat(32)),
    leads: () => leads,
    propose: (command) => {
      const decoded = decodeSystemCommand(command);
      if (decoded.kind !== "placeMember") throw new Error(decoded.kind);
      const { nodeId: id, address, zone, profile = "" } = decoded;
      proposed.push(`${id}@${address}/${zone}${profile}`);
      return new Promise<void>((resolve, reject) => {
        const apply = (): void => {
          members = members.map((member) =>
            member.id === id ? { ...member, address, zone } : member,
          );
          resolve();
        };
        answer = { resolve: apply, reject };
      });
    },
    clock,
    logger: silentLogger,
  });
});

/** Advances time in ticks. */
async function pass(ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 50) {
    recorder.tick();
    await clock.advance(50);
  }
}

describe("AddressRecorder", () => {
  it("records a profile together with the address", async () => {
    announced.set(1, { address: "b:1", zone: "", profile: "p" });
    await pass(1_000);
    expect(proposed).toEqual(["1@b:1/p"]);
  });

  it("records one address change at a time and ignores members whose address is unchanged", async () => {
    announced.set(1, { address: "A:1", zone: "" });
    await pass(1_000);
    expect(proposed).toEqual([]);
    announced.set(1, { address: "b:1", zone: "" });
    announced.set(2, { address: "a:2", zone: "west" });
    await pass(1_000);
    expect(proposed).toEqual(["1@b:1/"]);
    answer.resolve();
    await pass(1_000);
    answer.resolve();
    await pass(1_000);
    expect(proposed).toEqual(["1@b:1/", "2@a:2/west"]);
  });

  it("waits for leadership, for the member's instance ID to be recorded, and for a connection to the address", async () => {
    announced.set(2, { address: "b:2", zone: "" });
    announced.set(3, { address: "b:3", zone: "" });
    unreached.add("b:2");
    await pass(1_000);
    expect(proposed).toEqual([]);
    unreached.clear();
    leads = false;
    await pass(1_000);
    expect(proposed).toEqual([]);
    leads = true;
    await pass(1_000);
    expect(proposed).toEqual(["2@b:2/"]);
  });

  it("records the address in a single-node cluster without verifying it", async () => {
    members = members.slice(0, 1);
    announced.set(1, { address: "b:1", zone: "" });
    unreached.add("b:1");
    await pass(300);
    expect(proposed).toEqual(["1@b:1/"]);
  });

  it("retries a failed proposal after a delay", async () => {
    announced.set(1, { address: "b:1", zone: "" });
    await pass(100);
    answer.reject(new EngineError("LEADER_CHANGED", "another one leads"));
    await pass(450);
    expect(proposed).toHaveLength(1);
    await pass(200);
    expect(proposed).toHaveLength(2);
  });
});
