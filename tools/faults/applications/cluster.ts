import { inflict } from "./faults.ts";
import type { ClusterAction } from "./plan.ts";
import type { Scene } from "./scene.ts";
import type { Supervisor } from "./supervisor.ts";
import { FAILOVER_MS, type Trouble } from "./troubles.ts";

const lookMs = 20;
/** What a lagging member has to fetch. */
const ballast = { values: 100, valueBytes: 4_000 };

/** Makes the faults that only a cluster can have, and notes when its members are out of order. */
export class Cluster {
  readonly #scene: Scene;
  readonly #members: readonly Supervisor[];
  /** Until when a partition or a slow link keeps each member from taking part in commits. */
  readonly #apartUntilMs = new Map<Supervisor, number>();
  /** The host with which each member last took part, if it does. */
  readonly #serving = new Map<Supervisor, object | undefined>();
  readonly #ongoing = new Map<Supervisor | undefined, Trouble>();
  #hasFormed = false;
  #removal: "none" | "due" | "asked" | "done" = "none";

  constructor(scene: Scene, members: readonly Supervisor[]) {
    this.#scene = scene;
    this.#members = members;
    this.#look();
  }

  get leader(): Supervisor | undefined {
    return this.#members.find((member) => member.find("host")?.engine?.isLeader);
  }

  get unfinished(): string | undefined {
    return this.#removal === "due" || this.#removal === "asked" ? "a removal is open" : undefined;
  }

  act(member: Supervisor, action: ClusterAction): void {
    const { kind, durationMs } = action;
    const scene = this.#scene;
    scene.note(`machine ${member.machine.number}: ${JSON.stringify(action)}`);
    scene.count(kind);
    if (kind === "partition") this.#partition(member, action.cuts, durationMs);
    else if (kind === "lag") this.#lag(member, durationMs);
    else if (kind === "remove") this.#remove(member);
    else {
      const fault = { kind: kind === "stopMachine" ? "stop" : "kill", durationMs } as const;
      for (const process of [...member.living]) inflict(member, process, fault);
    }
  }

  #partition(member: Supervisor, cuts: string, durationMs: number): void {
    const { world, troubles } = this.#scene;
    const { network, number } = member.machine;
    const untilMs = world.nowMs + durationMs;
    const next = this.#members[number % this.#members.length]!;
    for (const { machine } of cuts === "one" ? [next] : this.#othersOf(member)) {
      const [out, back] = [
        network.link(number, machine.number),
        network.link(machine.number, number),
      ];
      if (cuts !== "in") out.cutUntilMs = Math.max(out.cutUntilMs, untilMs);
      if (cuts === "in" || cuts === "both") back.cutUntilMs = Math.max(back.cutUntilMs, untilMs);
    }
    this.#setApart(member, untilMs);
    // Either end of a single link is cut off, if the other one leads.
    for (const { machine } of cuts === "one" ? [member, next] : [member])
      troubles.add("isolation", machine, world.nowMs, untilMs + FAILOVER_MS);
  }

  /** This is no trouble: the member's processes must be served through the leader. */
  #lag(member: Supervisor, durationMs: number): void {
    const { leader } = this;
    const writer = leader?.find("host");
    if (leader === member || writer?.isActive !== true) return;
    const untilMs = this.#scene.world.nowMs + durationMs;
    const { network, number } = member.machine;
    for (const { machine } of this.#othersOf(member)) {
      const link = network.link(machine.number, number);
      link.slowUntilMs = Math.max(link.slowUntilMs, untilMs);
      link.slowBytesPerMs = (ballast.values * ballast.valueBytes) / durationMs;
    }
    this.#setApart(member, untilMs);
    writer.tell(async () => {
      for (let at = 0; at < ballast.values && writer.isActive; at++) {
        const value = writer.system.random.bytes(ballast.valueBytes);
        await writer.attempt("a large put", writer.client.put("ballast", value));
      }
    });
  }

  /** Like an operator, waits until all members are well. */
  #remove(member: Supervisor): void {
    const scene = this.#scene;
    const operator = this.#othersOf(member)[0]!.find("host");
    this.#removal = "due";
    const isWell = this.#members.every((one) => one.isSettled && this.#serving.get(one));
    if (!isWell || !operator || scene.troubles.endMs > scene.world.nowMs || !this.leader) {
      scene.world.schedule(500, () => this.#remove(member));
      return;
    }
    this.#removal = "asked";
    scene.removed = member.machine;
    scene.removedMs = scene.world.nowMs;
    member.retire();
    // Such a process would wait for a host, as it always does.
    for (const process of member.living) if (!process.program.settings.mayHost) process.stop();
    this.#setApart(member, Number.POSITIVE_INFINITY);
    operator.tell(async () => {
      const remove = () => operator.engine!.admin.removeMember(member.machine.number);
      const mayFail = ({ code }: { readonly code: string }) => code === "QUORUM_AT_RISK";
      while ((await operator.attempt("a removal", remove(), { mayFail })).outcome === "rejected")
        await operator.sleep(1_000);
      this.#removal = "done";
    });
  }

  #setApart(member: Supervisor, untilMs: number): void {
    this.#scene.lastFaultMs = this.#scene.world.nowMs;
    this.#apartUntilMs.set(member, Math.max(untilMs, this.#apartUntilMs.get(member) ?? 0));
  }

  #othersOf(member: Supervisor): Supervisor[] {
    return this.#members.filter((one) => one !== member);
  }

  #look(): void {
    const { world, troubles } = this.#scene;
    const { nowMs } = world;
    for (const member of this.#members) {
      const host = member.find("host");
      const has = (kind: Trouble["kind"]) => troubles.has(host!.system, kind, nowMs);
      const isStalled =
        host !== undefined &&
        (has("suspension") ||
          has("damage") ||
          (host.program.settings.inThread === false && has("block")));
      const isUp = host?.state === "running" && !isStalled;
      const serving = isUp && (this.#apartUntilMs.get(member) ?? 0) <= nowMs ? host : undefined;
      const before = this.#serving.get(member);
      if (before !== undefined && before !== serving) {
        troubles.add("failover", undefined, nowMs - lookMs, nowMs + FAILOVER_MS);
        this.#scene.firstFailoverMs = Math.min(this.#scene.firstFailoverMs, nowMs - lookMs);
      }
      this.#serving.set(member, serving);
      // The cluster's time goes on, so the guests of such a host lose their leases too.
      if (isStalled) this.#prolong(member);
    }
    const count = this.#members.filter((one) => this.#serving.get(one)).length;
    if (count === this.#members.length && this.leader !== undefined) this.#hasFormed = true;
    // New members wait for each other before they vote.
    if (count < 2 || !this.#hasFormed) this.#prolong(undefined);
    world.schedule(lookMs, () => this.#look());
  }

  /** Notes that a member, or the whole cluster, is out of order now. */
  #prolong(member: Supervisor | undefined): void {
    const { world, troubles } = this.#scene;
    const toMs = world.nowMs + FAILOVER_MS;
    const last = this.#ongoing.get(member);
    if (last !== undefined && last.toMs >= world.nowMs) last.toMs = toMs;
    else {
      const kind = member === undefined ? "outage" : "isolation";
      this.#ongoing.set(member, troubles.add(kind, member?.machine, world.nowMs - lookMs, toMs));
    }
  }
}
