import type { EngineError } from "../../base/errors.ts";
import { kvStamps } from "../../member/node/kv-node/kv-stamps.ts";
import { greeter } from "../../member/node/members/greeter.ts";
import { type Member, type PeerWay, startMember } from "../../member/node/members/start-member.ts";
import type { NodeIdentity } from "../../raft/ports/storage-engine.ts";
import { KvStateMachine } from "../../store/kv/kv-state-machine.ts";
import { findMiscountedFile } from "../checkers/stored-pages.ts";
import type { PagedStart } from "../swarm/page-plan.ts";
import type { Process } from "../world/process.ts";
import { ProcessClock } from "../world/process-clock.ts";
import { channelsOf, connecting, MemberProgram } from "./member-program.ts";
import { loggerOf, rejectionError } from "./node-outside.ts";
import type { Directory, ObservedMachine, SimulatedNodeSetup } from "./node-setup.ts";
import type { ObservedPages } from "./observed-pages.ts";
import { type ObservedStorage, observeStorage } from "./observed-storage.ts";
import { type OpenedDirectory, openOrRejoin } from "./open-or-rejoin.ts";
import type { SimulatedNode } from "./simulated-node.ts";

/** The number of applied entries between state comparisons. */
const stateHashEvery = 64;
/** The number of checkpoints between two walks of the stored trees. */
const pageCheckEvery = 16;

/** The parameters of a single node startup. */
export interface NodeStart {
  readonly node: SimulatedNode;
  readonly process: Process;
  readonly directory: Directory;
  readonly createIdentity: () => NodeIdentity;
  readonly paged: PagedStart | undefined;
}

export interface StartedMember {
  readonly member: Member<unknown, PeerWay>;
  readonly machine: ObservedMachine;
  readonly pages: ObservedPages | undefined;
  /** The node's services and clients, if its state machine is the key-value store. */
  readonly program: MemberProgram | undefined;
  /** Resolves with an error if a peer rejects this data directory at startup. */
  readonly objection: Promise<EngineError | undefined>;
}

/** Starts the production member in a simulated process, observed by the checkers. */
export async function startSimulated(
  setup: SimulatedNodeSetup,
  start: NodeStart,
): Promise<StartedMember> {
  const { node, process } = start;
  const { witness, world, network, nodeAt = () => undefined } = setup;
  const random = setup.random.split(`process ${process.incarnation}`);
  const clock = new ProcessClock(process, node.clock, setup.stalls, random.split("clock"));
  const onLog = (message: string): void => {
    if (!process.alive) return;
    if (message.startsWith("this node has finished bootstrapping")) node.formerIsKnown(false);
    if (message.startsWith("this node has no data and is waiting to rejoin"))
      node.formerIsKnown(true);
    setup.onLog(node, message);
  };
  const logger = loggerOf(onLog);
  const onBug = (error: unknown): void => witness.report("service", String(error));
  const outside = { world, network, process, random: random.split("program"), nodeAt, onBug };
  const { replaceAfterMs } = setup;
  const connect = connecting(channelsOf(outside));
  const given = setup.addresses?.();
  const place =
    replaceAfterMs === undefined && !node.wasToldToJoin
      ? undefined
      : { connect, addresses: given, clock, logger, replaceAfterMs: replaceAfterMs ?? 0 };
  const { storage, machine } = await observe(
    setup,
    start,
    await openOrRejoin(start, onLog, place, clock),
  );
  const { pages } = storage;
  const isStore = machine instanceof KvStateMachine;
  const { address } = node;
  const addresses = isStore ? given : undefined;
  const member = await startMember<unknown, PeerWay>({
    storage,
    stateMachine: machine,
    stamps: isStore ? kvStamps(machine) : undefined,
    // Nodes with a custom state machine serve no calls.
    greet: isStore ? greeter(connect) : undefined,
    place: addresses && { address, zone: "" },
    addresses,
    connect: (parts) => network.wayOf(process, { ...parts, address, logger }),
    clock,
    random: random.split("raft"),
    raftOptions: setup.raftOptions,
    options: setup.driverOptions,
    limits: setup.limitsAt?.(process.incarnation),
    replaceAfterMs,
    logger,
  });
  const program = isStore
    ? new MemberProgram({ ...outside, clock, member, store: machine, address })
    : undefined;
  const { last, configuration } = member.driver.status();
  void member.search?.greetNew(configuration.members);
  const asked = last.index > 0 ? member.founding?.objection(configuration.members) : undefined;
  const objection = Promise.resolve(asked).then((reason) =>
    reason === undefined ? undefined : rejectionError(reason),
  );
  return { member, machine, pages, program, objection };
}

/** Connects the opened storage and a new state machine to the checkers. */
async function observe(
  setup: SimulatedNodeSetup,
  { node, process, paged }: NodeStart,
  { opened, mirror, disk }: OpenedDirectory,
): Promise<{ readonly storage: ObservedStorage; readonly machine: ObservedMachine }> {
  const { witness, world, seen } = setup;
  let checkpoints = 0;
  const storage = await observeStorage(opened, {
    ...{ mirror, witness, seen, files: disk.pages },
    isAside: () => world.isAside,
    checkpointed: () => {
      if (++checkpoints % pageCheckEvery !== 0 || !(machine instanceof KvStateMachine)) return;
      const verdict = world.aside(() => findMiscountedFile(machine));
      if (verdict !== undefined) witness.report("P1", `node ${node.id}: ${verdict}`);
    },
  });
  const { pages } = storage;
  if (pages === undefined && disk.pages.paths.length > 0)
    seen("old release started after a new one");
  const machine: ObservedMachine = setup.createMachine({
    pageSizes: paged?.sizes,
    applied: (entry) => {
      if (!process.alive) return;
      witness.applied(mirror, entry);
      // Hash at the same indexes on every node, so that the hashes can be compared.
      if (entry.index % stateHashEvery === 0) setup.onState(node, machine);
    },
    frozen: () => undefined,
    aside: (look) => world.aside(look),
    spilled: () => seen("pages spilled while loading a snapshot"),
    restored: (lastApplied, from) => {
      if (!process.alive) return;
      witness.restored(mirror, lastApplied);
      if (from === "checkpoint" && pages !== undefined && machine instanceof KvStateMachine) {
        seen("checkpoint restored at start");
      } else if (node.driver === undefined) seen("state restored at start");
      setup.onState(node, machine);
    },
  });
  return { storage, machine };
}
