import type { NodeId } from "../../../base/ids.ts";
import { silentLogger } from "../../../base/ports/logger.ts";
import type { Transport } from "../../../raft/ports/transport.ts";
import type { MemorySize } from "../../../store/kv/room/store-memory.ts";
import { Driver } from "../driver/driver.ts";
import type { DriverSetup } from "../driver/driver-setup.ts";
import { AlarmLog } from "../driver/membership/alarm-log.ts";
import type { AnnouncedPlaces } from "../driver/membership/member-addresses.ts";
import type { Place } from "../driver/membership/system-command.ts";
import { FEATURE_LEVEL } from "../kv-node/feature-gate.ts";
import type { DataIntegrity } from "../kv-node/local-node.ts";
import { logAlarms } from "../kv-node/raised-alarms.ts";
import { AddressRecorder } from "./address-recorder.ts";
import type { AnnouncedLimits } from "./announced-limits.ts";
import type { BootstrapSetup } from "./bootstrap-setup.ts";
import { ClusterBootstrap } from "./cluster-bootstrap.ts";
import { FailureDetector } from "./failure-detector.ts";
import { FeatureLevels } from "./feature-levels.ts";
import { IncarnationTracker } from "./incarnation-tracker.ts";
import { InstanceRegistrar } from "./instance-registrar.ts";
import type { Greet, Introduction } from "./introduction.ts";
import { MemberDirectories } from "./member-directories.ts";
import { MemberGuard } from "./member-guard.ts";
import { MemberIntegrity, type MemberIntegritySetup } from "./member-integrity.ts";
import { MemberLimits } from "./member-limits.ts";
import { isSameAddress } from "./member-place.ts";
import { type GivenAddress, MemberSearch } from "./member-search.ts";
import type { PeerAdmission, PeerAdmissionOptions } from "./peer-admission.ts";
import type { PeerProof } from "./peer-proof.ts";
import { RESCUE_ADVICE } from "./rescue-advice.ts";
import { SilentVoters } from "./silent-voters.ts";
import { Succession } from "./succession.ts";
import { SystemStateMachine } from "./system-state-machine.ts";

/** A transport that verifies the identity of each peer. */
export interface PeerWay extends Transport {
  readonly admission: PeerAdmission;
  /** Switches to an address that a member announced, overriding the configuration. */
  relocate?(peer: NodeId, address: string): void;
  /** Whether the member (possibly this node) was reached at `address`. @defaultValue unknown */
  isReachedAt?(member: NodeId, address: string): boolean;
}

/** The identity checks that `connect` needs to build a transport. */
export type PeerWayParts = Pick<
  PeerAdmissionOptions,
  "identity" | "directory" | "onContact" | "starts" | "guard" | "nowMs" | "logs"
>;

export interface MemberSetup<Result, Way extends PeerWay>
  extends Omit<
    DriverSetup<Result>,
    | "transport"
    | "takingPart"
    | "places"
    | "reservations"
    | "alarms"
    | "announcedPlaces"
    | "onLogged"
    | "commandLimit"
    | "firstCommandOf"
  > {
  readonly connect: (parts: PeerWayParts) => Way;
  /** Sends bootstrap handshakes to the other initial members. If omitted, none are sent. */
  readonly greet?: Greet | undefined;
  /** Proves and verifies knowledge of the cluster secret, if there is one. */
  readonly secret?: PeerProof | undefined;
  /** Whether the applied state requires authentication. @defaultValue false */
  readonly isAuthEnabled?: (() => boolean) | undefined;
  /** The memory available to this node's store, which is announced to peers. */
  readonly room?: MemorySize | undefined;
  /** The settings that limit writes on this node, which are announced to peers. */
  readonly limits?: AnnouncedLimits | undefined;
  /** This node's advertised address and zone. Absent if it accepts no connections. */
  readonly place?: Place | undefined;
  /** Addresses from the current settings, used to find members that moved. @defaultValue none */
  readonly addresses?: readonly GivenAddress[] | undefined;
  /** Initial members that were permanently lost before bootstrap. @defaultValue none */
  readonly foundWithout?: readonly NodeId[] | undefined;
  /** Milliseconds of silence after which a member is replaced. @defaultValue 0 (never) */
  readonly replaceAfterMs?: number | undefined;
}

/** A running cluster member: its driver and what it knows about its peers. */
export interface Member<Result, Way extends PeerWay> {
  readonly driver: Driver<Result>;
  readonly peers: Way;
  /** Records which instance owns each node ID. */
  readonly instances: InstanceRegistrar;
  /** Tracks the feature level that all members support. */
  readonly features: FeatureLevels;
  /** Tracks the smallest limits among the members. @internal */
  readonly limits: MemberLimits;
  /** Decides when this node may participate, and responds to bootstrap handshakes. */
  readonly founding: ClusterBootstrap | undefined;
  /** Finds members that have moved. */
  readonly search: MemberSearch | undefined;
  /** Compares this node's data with that of the other members. */
  readonly integrity?: DataIntegrity | undefined;
  /** Returns a member's profile: empty if it has none, `undefined` if it has not been heard of. */
  readonly profileOf: (id: NodeId) => string | undefined;
}

/**
 * Starts a cluster member: a node whose state machine also records the members' identities, and
 * which trusts only those recorded members (rule: node-identity).
 */
export async function startMember<Result, Way extends PeerWay>(
  setup: MemberSetup<Result, Way>,
): Promise<Member<Result, Way>> {
  const { storage } = setup;
  const { nodeId, bootstrap } = storage.identity;
  const stateMachine = new SystemStateMachine(setup.stateMachine, bootstrap);
  // Peers may connect before the registrar exists.
  let registrar: InstanceRegistrar | undefined;
  let reviewLimits: (() => void) | undefined;
  const starts = new IncarnationTracker(storage.starts);
  const directories = new MemberDirectories(stateMachine);
  const guard = guardOf(setup, directories);
  const integrity = integrityOf(setup, { stateMachine, starts }, () => founding!.introduction);
  const founding: ClusterBootstrap | undefined = bootstrapOf(setup, {
    applied: stateMachine,
    starts,
    guard,
    data: integrity,
    isBeingAdded: (id) => directories.isBeingAdded(id),
  });
  const peers = setup.connect({
    identity: identityOf(setup, starts),
    starts,
    guard,
    logs: integrity,
    nowMs: () => setup.clock.nowMs(),
    directory: directories,
    onContact: (peer) => {
      registrar?.contact(peer);
      reviewLimits?.();
    },
  });
  const limits = limitsOf(setup, peers);
  directories.onAdded = (id) => peers.reconnect?.(id);
  const search = searchOf(setup, { directory: stateMachine, starts, founding, peers });
  const announcedPlaces = announcedPlacesOf(setup, peers);
  const alarms = new AlarmLog(stateMachine);
  const levelCommand = () =>
    setup.skipsMaintenance ? undefined : FeatureLevels.firstCommand(stateMachine.level);
  const driver = await Driver.start({
    ...setup,
    stateMachine,
    transport: peers,
    places: stateMachine,
    reservations: stateMachine,
    alarms,
    announcedPlaces,
    commandLimit: () => limits.command,
    takingPart: founding && integrity?.gate(founding),
    firstCommandOf: (noop) => integrity && (integrity.firstCommandOf(noop) ?? levelCommand()),
    onLogged: (entries) => {
      for (const reader of [directories, alarms, registrar]) reader?.logged(entries);
    },
    onLostLog: (peer) => {
      starts.lost(peer);
      peers.reconnect?.(peer);
    },
    onLeaderSilence: () => search?.begin(),
  });
  integrity?.start(driver);
  if (guard !== undefined) startGuard(guard, driver, setup.raftOptions.electionTimeoutMs);
  const witnessed = new FailureDetector({ ...setup, self: nodeId, leader: driver.leader });
  driver.ticks.subscribe(() => witnessed.tick());
  const instances = registrarOf(setup, stateMachine, witnessed, { driver, peers });
  const features = featuresOf(setup, stateMachine, { driver, peers });
  replaceSilentVoters(setup, stateMachine, witnessed, { driver, founding });
  warnWithoutLeader(setup, stateMachine, driver);
  logAlarms(driver, setup.logger);
  registrar = instances;
  reviewLimits = followLimits(limits, driver);
  if (founding !== undefined) followBootstrap(founding, { driver, instances, peers });
  void driver.closed.then(() => {
    instances.close();
    search?.close();
  });
  recordAddresses(setup, stateMachine, { ...announcedPlaces, driver, instances });
  const profileOf = profilesOf(announcedPlaces, stateMachine);
  return { driver, peers, instances, features, limits, founding, search, integrity, profileOf };
}

function identityOf<Result, Way extends PeerWay>(
  { storage, room, limits, place }: MemberSetup<Result, Way>,
  starts: IncarnationTracker,
): PeerWayParts["identity"] {
  const { clusterId, nodeId, instanceId } = storage.identity;
  const who = { clusterId, nodeId, instanceId, featureLevel: FEATURE_LEVEL, start: starts.own };
  return { ...who, room, limits, ...place };
}

function announcedPlacesOf<Result, Way extends PeerWay>(
  { storage, place }: MemberSetup<Result, Way>,
  peers: Way,
): AnnouncedPlaces {
  return {
    announced: (id) => (id === storage.identity.nodeId ? place : peers.admission.placeOf(id)),
    isReachedAt: (id, address) => peers.isReachedAt?.(id, address) ?? true,
  };
}

/** Election timeouts without a leader before the warning. Even an unlucky election takes fewer. */
const leaderlessTimeouts = 8;

/** Warns once per outage. An empty member has its own message. */
function warnWithoutLeader<Result, Way extends PeerWay>(
  { raftOptions, logger = silentLogger }: MemberSetup<Result, Way>,
  records: SystemStateMachine<Result>,
  driver: Driver<Result>,
): void {
  const limitMs = leaderlessTimeouts * raftOptions.electionTimeoutMs;
  let hasWarned = false;
  driver.ticks.subscribe(() => {
    const isLeaderless = driver.leader.current === undefined && driver.silence.leaderMs >= limitMs;
    const isDue = isLeaderless && records.hasData;
    if (isDue && !hasWarned) {
      logger.warn(`no leader for ${limitMs} ms: start the missing members. ${RESCUE_ADVICE}`);
    }
    hasWarned = isDue;
  });
}

function registrarOf<Result, Way extends PeerWay>(
  setup: MemberSetup<Result, Way>,
  records: SystemStateMachine<Result>,
  witnessed: FailureDetector,
  { driver, peers }: Pick<Member<Result, Way>, "driver" | "peers">,
): InstanceRegistrar {
  return new InstanceRegistrar({
    succession: successionOf(setup, witnessed),
    relocate: (id, address) => peers.relocate?.(id, address),
    reconnect: (id) => peers.reconnect?.(id),
    self: peers.admission.identity,
    directory: records,
    leader: driver.leader,
    isMember: (id) => driver.status().configuration.members.some((member) => member.id === id),
    propose: (command) => driver.proposeSystem(command),
    logger: setup.logger ?? silentLogger,
  });
}

function featuresOf<Result, Way extends PeerWay>(
  { clock, logger = silentLogger }: MemberSetup<Result, Way>,
  records: SystemStateMachine<Result>,
  { driver, peers }: Pick<Member<Result, Way>, "driver" | "peers">,
): FeatureLevels {
  const levels = new FeatureLevels({
    self: driver.identity.nodeId,
    own: FEATURE_LEVEL,
    recorded: () => records.level,
    configuration: () => driver.status().configuration,
    announced: (id) => peers.admission.featureLevelOf(id),
    leads: () => driver.leads,
    propose: (command) => driver.proposeSystem(command),
    clock,
    logger,
  });
  // A command that only reads must leave the directory as it was.
  if (!driver.skipsMaintenance) driver.ticks.subscribe(() => levels.tick());
  driver.beforeMembershipChange = () => levels.record();
  return levels;
}

function limitsOf<Result, Way extends PeerWay>(
  { storage, limits: own = {}, logger = silentLogger }: MemberSetup<Result, Way>,
  { admission }: Way,
): MemberLimits {
  const announced = (id: NodeId) => admission.limitsOf(id);
  return new MemberLimits({ self: storage.identity.nodeId, own, announced, logger });
}

/** Reviews the limits now and at each membership change. Returns the function that does so. */
function followLimits<Result>(limits: MemberLimits, driver: Driver<Result>): () => void {
  const review = (): void => limits.review(driver.status().configuration.members);
  driver.subscribeMembership(review);
  review();
  return review;
}

/** A node that sends no handshakes has no peers to compare its data with. */
function integrityOf<Result, Way extends PeerWay>(
  setup: MemberSetup<Result, Way>,
  known: Pick<MemberIntegritySetup<Result>, "stateMachine" | "starts">,
  introduction: () => Introduction,
): MemberIntegrity<Result> | undefined {
  const { greet } = setup;
  if (greet === undefined) return undefined;
  const addresses = (setup.addresses ?? []).map(({ address }) => address);
  return new MemberIntegrity({ ...setup, ...known, greet, addresses, introduction });
}

/** A member's latest handshake is at least as new as its record. */
function profilesOf<Result>({ announced }: AnnouncedPlaces, records: SystemStateMachine<Result>) {
  return (id: NodeId): string | undefined => {
    const known: Place | undefined = announced(id) ?? records.placeOf(id);
    return known && (known.profile ?? "");
  };
}

function successionOf<Result, Way extends PeerWay>(
  { storage, raftOptions, replaceAfterMs: afterMs = 0 }: MemberSetup<Result, Way>,
  witnessed: FailureDetector,
): Succession {
  const { electionTimeoutMs } = raftOptions;
  return new Succession({ self: storage.identity.nodeId, afterMs, electionTimeoutMs, witnessed });
}

/** A node with a secret needs no guard, because every caller proves that it knows the secret. */
function guardOf<Result, Way extends PeerWay>(
  { secret, isAuthEnabled, logger = silentLogger }: MemberSetup<Result, Way>,
  directory: MemberDirectories,
): MemberGuard | undefined {
  if (secret !== undefined || isAuthEnabled === undefined) return undefined;
  return new MemberGuard({ isAuthEnabled, directory, logger });
}

function startGuard<Result>(
  guard: MemberGuard,
  driver: Driver<Result>,
  electionTimeoutMs: number,
): void {
  guard.start({
    members: () => driver.recordedMembers,
    isOnlyMember: () => driver.isOnlyMember && driver.recordedMembers.length === 1,
    liveLeader: () => {
      // A learner never forgets its leader, so also check how long the leader has been silent.
      const isLive = driver.leads || driver.silence.leaderMs < electionTimeoutMs;
      return isLive ? driver.leader.current?.leaderId : undefined;
    },
  });
  driver.ticks.subscribe(() => guard.review());
}

/** Forwards what bootstrap handshakes reveal about members to the registrar and transport. */
function followBootstrap<Result, Way extends PeerWay>(
  founding: ClusterBootstrap,
  { driver, instances, peers }: Pick<Member<Result, Way>, "driver" | "instances" | "peers">,
): void {
  driver.ticks.subscribe(() => founding.tick());
  founding.leaderAddress = () => {
    const { id, leaderId, configuration } = driver.status();
    if (leaderId === id) return undefined;
    return configuration.members.find((member) => member.id === leaderId)?.address;
  };
  founding.onUnknown = (peer) => instances.contact(peer);
  founding.onMember = ({ nodeId: id, address }) => {
    if (address !== undefined) peers.relocate?.(id, address);
  };
}

function replaceSilentVoters<Result, Way extends PeerWay>(
  { replaceAfterMs = 0, clock, logger = silentLogger }: MemberSetup<Result, Way>,
  records: SystemStateMachine<Result>,
  witnessed: FailureDetector,
  { driver, founding }: Pick<Member<Result, Way>, "driver" | "founding">,
): void {
  const voters = new SilentVoters({
    self: driver.identity.nodeId,
    replaceAfterMs,
    witnessed,
    status: () => driver.status(),
    readyLearners: () => driver.readyLearners,
    change: (change) => driver.changeMembership(change),
    recorded: () => records.expectedMember,
    propose: (command) => driver.proposeSystem(command),
    clock,
    logger,
  });
  driver.ticks.subscribe(() => {
    // Wait for bootstrap to finish before replacing voters. An initial member whose directory is
    // not recorded could not rejoin on its own.
    if (founding?.takesCommands !== false) voters.tick();
  });
}

/** Starts recording member addresses, and logs a message if this node's address has changed. */
function recordAddresses<Result, Way extends PeerWay>(
  { place, clock, logger = silentLogger }: MemberSetup<Result, Way>,
  records: SystemStateMachine<Result>,
  {
    driver,
    instances,
    ...known
  }: AnnouncedPlaces & Pick<Member<Result, Way>, "driver" | "instances">,
): void {
  const self = driver.identity.nodeId;
  const recorder = new AddressRecorder({
    ...known,
    members: () => driver.recordedMembers,
    instanceOf: (id) => instances.instanceOf(id),
    profileOf: (id) => records.placeOf(id)?.profile,
    leads: () => driver.leads,
    propose: (command) => driver.proposeSystem(command),
    ...{ clock, logger },
  });
  driver.ticks.subscribe(() => recorder.tick());
  const before = driver.recordedMembers.find(({ id }) => id === self)?.address;
  if (place === undefined || before === undefined || isSameAddress(place.address, before)) return;
  logger.info(
    `node ${self} was known at ${before}, and is now at ${place.address}; notifying the other members`,
  );
}

function bootstrapOf<Result, Way extends PeerWay>(
  {
    storage,
    clock,
    logger = silentLogger,
    greet,
    secret,
    place,
    foundWithout = [],
    replaceAfterMs = 0,
    addresses,
  }: MemberSetup<Result, Way>,
  known: Pick<BootstrapSetup, "applied" | "starts" | "guard" | "data" | "isBeingAdded">,
): ClusterBootstrap | undefined {
  if (greet === undefined) return undefined;
  const { identity, log } = storage;
  const isEmpty = log.recovered.last.index === 0;
  const way = { greet, secret, clock, logger, address: place?.address, addresses };
  const mayReplace = replaceAfterMs > 0;
  return new ClusterBootstrap({ identity, isEmpty, foundWithout, mayReplace, ...known, ...way });
}

function searchOf<Result, Way extends PeerWay>(
  { storage, greet, secret, clock, random, raftOptions, addresses = [] }: MemberSetup<Result, Way>,
  {
    founding,
    peers,
    ...known
  }: Pick<PeerWayParts, "directory"> & {
    readonly starts: IncarnationTracker;
    readonly founding: ClusterBootstrap | undefined;
    readonly peers: Way;
  },
): MemberSearch | undefined {
  if (greet === undefined || founding === undefined) return undefined;
  const { electionTimeoutMs } = raftOptions;
  return new MemberSearch({
    ...{ ...known, identity: storage.identity, addresses, electionTimeoutMs },
    ...{ greet, secret, clock, random },
    introduction: () => founding.introduction,
    onFound: (member, address) => peers.relocate?.(member, address),
  });
}
