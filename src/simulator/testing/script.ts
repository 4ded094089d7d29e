import { expect } from "vitest";
import { isEngineError } from "../../base/errors.ts";
import type { LogIndex, NodeId, Term } from "../../base/ids.ts";
import type { Consistency } from "../../client/api/client-types.ts";
import { connectLazilyOver } from "../../client/remote/connect.ts";
import type { RemoteClient } from "../../client/remote/remote-client.ts";
import type { Entry, MembershipChange } from "../../raft/entry.ts";
import type { RaftStatus } from "../../raft/status.ts";
import { encodePut } from "../../wire/codec/put-command.ts";
import { Slab } from "../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../wire/codec/write-marks.ts";
import { SimulatedTransport } from "../client/simulated-transport.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import { Run } from "../run.ts";
import type { Plan } from "../swarm/plan.ts";
import { WorldClock } from "../world/world-clock.ts";
import { MessageGate } from "./message-gate.ts";

/** The default plan for scripts: three nodes, two clients and no faults. */
export const quietPlan: Plan = {
  seed: 1,
  voters: 3,
  learners: 0,
  raft: {
    electionTimeoutMs: 500,
    heartbeatIntervalMs: 50,
    appendEntriesMax: 64,
    inflightMessagesMax: 8,
    logCacheBytes: 1024 * 1024,
  },
  network: { latencyMs: 1, jitterMs: 0.5, reorder: false },
  disk: { syncMs: 1, segmentBytes: 64 * 1024 },
  stallChance: 0,
  workload: {
    clients: 2,
    routedClients: 1,
    keys: 3,
    thinkMs: 20,
    timeoutMs: 1_000,
    paddingBytes: 0,
    mix: { put: 1, get: 1, cas: 0.5, delete: 0.2 },
    consistency: { linearizable: 1, lease: 1, eventual: 0.3 },
  },
  faultyMs: 0,
  faults: [],
  ending: { kind: "healAll" },
};

/** Snapshots every few entries, keeps no log tail, and transfers in small chunks. */
export const snapshotPlan = {
  disk: { syncMs: 1, segmentBytes: 8 * 1024, snapshotsKept: 1 },
  snapshots: {
    snapshotEntries: 40,
    snapshotLogBytes: 1024 * 1024,
    logTailBytes: 0,
    logBytesMax: 64 * 1024 * 1024,
    snapshotChunkBytes: 512,
    snapshotWindowChunks: 1,
    snapshotTransfersMax: 2,
    snapshotBytesPerSecond: 0,
  },
} as const satisfies Partial<Plan>;

/** Gives each client about fifty calls during the final phase. */
const endingThinkMs = 100;

/** The live state of a script's call. */
export interface TrackedCall {
  /** `pending`, `ok`, or the error's code and outcome. */
  status: string;
  value?: string | undefined;
}

/** A cluster that a test drives step by step, with all checkers active. Finish with `end`. */
export class Script {
  readonly gate: MessageGate;
  readonly #run: Run;
  readonly #slab = new Slab();
  /** Counts `fill`'s values, to keep them unique. */
  #filled = 0;
  /** True until the plan's clients start. */
  #calm = true;
  readonly #workload: { thinkMs: number };

  private constructor(plan: Plan) {
    const workload = { ...plan.workload };
    this.#workload = workload;
    this.#run = new Run({ ...plan, workload });
    this.gate = new MessageGate(this.#run.cluster.network);
  }

  /** Starts a cluster under client load, and waits until it accepts writes. */
  static async start(changes: Partial<Plan> = {}): Promise<Script> {
    const script = new Script({ ...quietPlan, ...changes });
    script.#calm = false;
    script.#run.begin();
    await script.#awaitBootstrap();
    return script;
  }

  /** Like `start`, but the clients stay idle until `end`, so only the script writes. */
  static async startCalm(changes: Partial<Plan> = {}): Promise<Script> {
    const script = new Script({ ...quietPlan, ...changes });
    for (const node of script.cluster.nodes) node.start();
    await script.#awaitBootstrap();
    return script;
  }

  async #awaitBootstrap(): Promise<void> {
    const { nodes } = this.cluster;
    await this.until("the bootstrap", () => nodes.some(({ takesWrites }) => takesWrites));
  }

  /** Creates a stopped cluster in `term`. Each node's log holds no-ops with the given terms. */
  static async withLogs(
    logs: readonly (readonly number[])[],
    term: number,
    changes: Partial<Plan> = {},
  ): Promise<Script> {
    const script = new Script({ ...quietPlan, voters: logs.length, ...changes });
    const hardState = { term: term as Term, votedFor: undefined, minElectionTimeoutMs: 1 };
    let left = logs.length;
    for (const [at, terms] of logs.entries()) {
      const entries = terms.map((of, index): Entry => {
        return { term: of as Term, index: (index + 1) as LogIndex, payload: { kind: "noop" } };
      });
      void script
        .node(at + 1)
        .prepareLog(hardState, entries)
        .then(() => {
          left -= 1;
        });
    }
    await script.until("the logs", () => left === 0);
    return script;
  }

  get cluster() {
    return this.#run.cluster;
  }

  get electionTimeoutMs(): number {
    return this.cluster.plan.raft.electionTimeoutMs;
  }

  node(id: number): SimulatedNode {
    return this.cluster.node(id);
  }

  status(node: SimulatedNode): RaftStatus {
    const status = node.kv?.driver.status();
    expect(status, `node ${node.id} is not running`).toBeDefined();
    return status!;
  }

  /** The other nodes, lowest id first. */
  others(...nodes: readonly SimulatedNode[]): readonly SimulatedNode[] {
    return this.cluster.nodes.filter((node) => !nodes.includes(node));
  }

  async advance(durationMs: number): Promise<void> {
    const { world } = this.cluster;
    await world.run(world.nowMs + durationMs);
    this.#expectNoViolation();
  }

  /** Advances time until `done` returns true. Fails after `withinMs`. */
  async until(what: string, done: () => boolean, withinMs = 20_000): Promise<void> {
    const { world } = this.cluster;
    const came = await world.run(world.nowMs + withinMs, done);
    this.#expectNoViolation();
    expect(came, `timed out after ${withinMs} ms waiting for ${what}`).toBe(true);
  }

  /** Waits for one of the nodes to be a ready leader, and returns it. */
  async leader(among: readonly SimulatedNode[] = this.cluster.nodes): Promise<SimulatedNode> {
    const serving = () => among.find((node) => node.kv?.driver.status().leaderReady === true);
    await this.until("a leader", () => serving() !== undefined);
    return serving()!;
  }

  /** Waits until every node has applied the leader's whole log. */
  async replicated(): Promise<void> {
    const leader = await this.leader();
    const hasAll = ({ kv }: SimulatedNode) =>
      kv?.store.lastApplied === this.status(leader).last.index;
    await this.until("the log on all nodes", () => this.cluster.nodes.every(hasAll));
  }

  /** Lets only this node request votes, until the returned function is called. */
  letCampaign(only: SimulatedNode): () => void {
    return this.gate.drop(
      ({ from, message }) =>
        from !== only.id && (message.kind === "preVote" || message.kind === "requestVote"),
    );
  }

  /** Cuts every link between the two sides, in both directions. */
  separate(left: readonly SimulatedNode[], right: readonly SimulatedNode[]): void {
    for (const a of left) {
      for (const b of right) {
        this.cluster.network.cut(a.id, b.id);
        this.cluster.network.cut(b.id, a.id);
      }
    }
  }

  /** Cuts the node's outgoing links. */
  silence(from: SimulatedNode): void {
    for (const to of this.others(from)) this.cluster.network.cut(from.id, to.id);
  }

  /** Cuts the node's incoming links. */
  deafen(to: SimulatedNode): void {
    for (const from of this.others(to)) this.cluster.network.cut(from.id, to.id);
  }

  /** Starts a put on the node. The returned object is updated when it settles. */
  put(node: SimulatedNode, key: string, value: string, timeoutMs = 5_000): TrackedCall {
    const command = encodePut(this.#slab, bytes(key), bytes(value));
    return this.#trackOn(node, async () => {
      await node.kv!.write(command, { timeoutMs });
      return undefined;
    });
  }

  /** Starts compacting the history up to `revision`. */
  compact(node: SimulatedNode, revision: number): TrackedCall {
    const command = encodeKvWrite(this.#slab, { kind: "compact", revision });
    return this.#trackOn(node, async () => {
      await node.kv!.write(command);
      return undefined;
    });
  }

  get(node: SimulatedNode, key: string, consistency: Consistency, timeoutMs = 5_000): TrackedCall {
    return this.#trackOn(node, async () => {
      const [value] = await node.kv!.read([bytes(key)], { consistency, timeoutMs });
      return value === undefined ? undefined : String.fromCharCode(...value);
    });
  }

  /** Starts a leadership transfer to `target`. */
  transfer(node: SimulatedNode, target: SimulatedNode): TrackedCall {
    return this.#trackOn(node, async () => {
      await node.kv!.driver.transferLeadership(target.id as NodeId);
      return undefined;
    });
  }

  /** Starts a membership change on the node. */
  change(node: SimulatedNode, change: MembershipChange, version?: number): TrackedCall {
    const options = version === undefined ? {} : { version: version as LogIndex };
    return this.#trackOn(node, async () => {
      const { members } = await node.driver!.changeMembership(change, options);
      return members.map(({ id, status }) => `${id} ${status}`).join(", ");
    });
  }

  /** Adds a node under this id, with an empty directory, and starts it. */
  async join(id: number, status: "promotable" | "readOnly" = "promotable"): Promise<SimulatedNode> {
    const leader = await this.leader();
    const node = this.node(id);
    if (node.isEnrolled) node.retire();
    const add = { kind: "addNode", nodeId: id as NodeId, address: node.address, status } as const;
    const tracked = this.change(leader, add);
    await this.until("the addition", () => tracked.status === "ok");
    await node.prepareJoin(leader.driver!.configuration.logId.index, undefined);
    node.start();
    return node;
  }

  /** Writes `count` values to grow the log and the state. */
  async fill(node: SimulatedNode, count: number, key = "x"): Promise<void> {
    const calls = Array.from({ length: count }, (_, i) => {
      this.#filled += 1;
      return this.put(node, `${key}${i % 20}`, `${this.#filled} `.padEnd(240, "filler "));
    });
    await this.until("the writes", () => calls.every(({ status }) => status === "ok"));
  }

  /** Formats the node's active membership as ids and statuses. */
  members(node: SimulatedNode): string {
    const { members, outgoingVoters } = this.status(node).configuration;
    const text = members.map(({ id, status }) => `${id} ${status}`).join(", ");
    return outgoingVoters === undefined ? text : `${text}, leaving ${outgoingVoters.join(", ")}`;
  }

  /** Creates a production remote client of the cluster. */
  client(
    addresses = this.cluster.nodes.map(({ address }) => address),
    { isProxied = false } = {},
  ): RemoteClient {
    const { cluster } = this;
    const random = cluster.random.split("script");
    const transport = new SimulatedTransport({
      cluster,
      name: "script",
      place: 0,
      random,
      isProxied,
    });
    const ports = { transport, clock: new WorldClock(cluster.world), random };
    return connectLazilyOver(ports, addresses, {});
  }

  /** Starts a call, and returns an object that tracks its state. */
  track(call: () => Promise<string | undefined>): TrackedCall {
    const tracked: TrackedCall = { status: "pending" };
    call().then(
      (value) => Object.assign(tracked, { status: "ok", value }),
      (error: unknown) => {
        tracked.status = isEngineError(error) ? `${error.code} ${error.outcome}` : String(error);
      },
    );
    return tracked;
  }

  /** Heals all faults, requires progress and agreement, and checks the history. */
  async end(): Promise<void> {
    this.cluster.network.gate = undefined;
    // Slow the clients down. A heavy load would dominate the run time without testing more.
    this.#workload.thinkMs = Math.max(this.#workload.thinkMs, endingThinkMs);
    if (this.#calm) this.#startClients();
    await this.#run.finish();
    this.#expectNoViolation();
  }

  #startClients(): void {
    this.#calm = false;
    this.#run.startClients();
  }

  #trackOn(node: SimulatedNode, call: () => Promise<string | undefined>): TrackedCall {
    expect(node.kv, `node ${node.id} is not running`).toBeDefined();
    const { process } = node;
    return this.track(
      () =>
        new Promise((resolve, reject) => {
          process?.enter(() => {
            call().then(resolve, reject);
          });
        }),
    );
  }

  #expectNoViolation(): void {
    const { witness, world } = this.cluster;
    expect(witness.violation, world.trace.tail(40).join("\n")).toBeUndefined();
  }
}

function bytes(text: string): Uint8Array {
  return Uint8Array.from(text, (char) => char.charCodeAt(0));
}
