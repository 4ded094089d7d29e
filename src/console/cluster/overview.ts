import type { NodeReport } from "../../client/api/admin/cluster-admin.ts";
import type { LocalNodeStatus } from "../../member/node/kv-node/local-node.ts";
import { reportOf } from "../../member/server/admin/node-report.ts";
import type { StartedKvNode } from "../../member/server/started-kv-node.ts";
import type { MemoryQuota } from "../../store/kv/room/memory-quota.ts";
import type { ClusterEvent, MemberEntry } from "../api-types.ts";
import type { EventStream } from "../http/event-stream.ts";
import { OtherMembers, type PollResult } from "./other-members.ts";
import { Sampler } from "./sampler.ts";

/** Streams node and cluster status to open pages once a second. Exposes no keys. */
export class Overview {
  readonly #started: StartedKvNode;
  readonly #sampler: Sampler;
  readonly #others: OtherMembers;

  constructor(started: StartedKvNode) {
    this.#started = started;
    this.#sampler = new Sampler(started);
    this.#others = new OtherMembers(started);
  }

  /** Sends the stored samples, then new ones until the stream ends. */
  show(stream: EventStream): void {
    const endFollowing = this.#others.follow();
    stream.send("history", this.#sampler.samples);
    stream.send("cluster", this.#cluster());
    const unsubscribe = this.#sampler.subscribe((sample) => {
      // A page that cannot keep up misses samples, which shows as a gap on the charts' time axis.
      if (!stream.isReady) return;
      stream.send("sample", sample);
      stream.send("cluster", this.#cluster());
    });
    stream.over.addEventListener(
      "abort",
      () => {
        unsubscribe();
        endFollowing();
      },
      { once: true },
    );
  }

  /** Returns the latest report of the leader, if that is another node and a page is open. */
  otherLeader(): NodeReport | undefined {
    const { leaderId } = this.#started.node.status();
    const heard = leaderId === undefined ? undefined : this.#others.lastResultOf(leaderId);
    return heard?.kind === "report" ? heard.report : undefined;
  }

  close(): void {
    this.#sampler.close();
    this.#others.close();
  }

  #cluster(): ClusterEvent {
    const { node } = this.#started;
    const status = node.status();
    const { ready, reasons } = node.health();
    const room = quotaWarnings(node.store.limits.room);
    const alarm = status.divergence === undefined ? [] : [status.divergence.message];
    return {
      nodeId: status.nodeId,
      leaderId: status.leaderId ?? null,
      term: status.term,
      version: Math.min(status.configuration.logId.index, status.commitIndex),
      ready,
      reasons: [...new Set([...alarm, ...reasons, ...room, ...(status.limitWarnings ?? [])])],
      asksForUsers: node.auth.state.enabled,
      members: membersOf(status, (id) => this.#others.lastResultOf(id)),
    };
  }
}

/** Returns a warning if the store is running out of quota or disk space. */
function quotaWarnings(room: MemoryQuota | undefined): readonly string[] {
  return room === undefined || room.reading.level === "ample" ? [] : [String(room)];
}

/** Builds the member list from each member's own report. Lag comes from the leader's report. */
export function membersOf(
  status: LocalNodeStatus,
  heardOf: (id: number) => PollResult | undefined,
): readonly MemberEntry[] {
  const { nodeId, configuration } = status;
  const reports = new Map<number, NodeReport>([[nodeId, reportOf(status)]]);
  for (const { id } of configuration.members) {
    const heard = heardOf(id);
    if (heard?.kind === "report") reports.set(id, heard.report);
  }
  // Pick the leader with the highest term: a deposed leader may not know it was replaced.
  const leader = [...reports.values()]
    .filter(({ role }) => role === "leader")
    .sort((a, b) => b.term - a.term)[0];
  return configuration.members.map(({ id, address, zone = null, status: standing }) => {
    const report = reports.get(id);
    const heard = heardOf(id);
    const peer = leader?.peers.find((one) => one.id === id);
    const held = leader?.nodeId === id ? leader.lastLogIndex : peer?.matchIndex;
    return {
      ...{ id, address, zone, status: standing },
      self: id === nodeId,
      role: report?.role ?? null,
      problem: heard?.kind === "silent" ? heard.problem : null,
      term: report?.term ?? null,
      commitIndex: report?.commitIndex ?? null,
      appliedIndex: report?.appliedIndex ?? null,
      lagEntries:
        leader === undefined || held === undefined ? null : Math.max(0, leader.lastLogIndex - held),
      silentMs: peer?.silentMs ?? null,
      revision: report?.revision ?? null,
      keys: report?.keys ?? null,
      logBytes: report?.logBytes ?? null,
    };
  });
}
