import { isEngineError } from "../../base/errors.ts";
import { type Caller, streamCaller } from "../../member/node/kv-node/caller.ts";
import { decodeLastingRequest } from "../../member/node/streams/decode-request.ts";
import {
  type ServedCall,
  type ServedStream,
  type ServeStream,
  StatusError,
} from "../../member/node/streams/served-call.ts";
import { WatchPump } from "../../member/node/streams/watch/watch-pump.ts";
import type { WatchSetup } from "../../member/node/streams/watch/watch-stream.ts";
import type { LocalWatch, WatchMessage } from "../../member/node/watch/local-watch.ts";
import { concernsWatch } from "../../member/node/watch/watch-errors.ts";
import type { LeaseNames } from "../../store/kv/store-state.ts";
import { Slab } from "../../wire/codec/slab.ts";
import { type WatchCreateRequest, WatchRequestSchema } from "../../wire/proto/etcd.ts";
import { refusal, toEtcdError } from "../errors.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { EtcdWatch, type WatchHost } from "./etcd-watch.ts";
import { ProgressRound } from "./progress-round.ts";
import { RecentEvents } from "./recent-events.ts";
import { encodeControl } from "./watch-answers.ts";
import { type WatchId, watchIdOf } from "./watch-id.ts";
import { WatchPace } from "./watch-pace.ts";
import { type EtcdWatchSpec, isEmptyRange, specOf } from "./watch-request.ts";

/** Serves many watches over one stream, on any member. */
export function serveWatch(etcd: EtcdNode, setup: WatchSetup): ServeStream {
  const events = new RecentEvents();
  return (call) => new EtcdWatches(etcd, setup, call, events);
}

/** The watch ID in responses that belong to no watch. */
const noId = -1;

/** Some clients never cancel a compacted watch, so older IDs are released beyond this many. */
const compactedIdsMax = 1_024;

class EtcdWatches implements ServedStream, WatchHost {
  readonly events: RecentEvents;
  readonly pace: WatchPace;
  readonly answers = new Slab();
  readonly #etcd: EtcdNode;
  readonly #setup: WatchSetup;
  readonly #call: ServedCall;
  readonly #caller: Caller;
  readonly #pump: WatchPump;
  readonly #watches = new Map<WatchId, EtcdWatch>();
  readonly #specs = new Map<WatchId, EtcdWatchSpec>();
  /** As in etcd, a watch that compaction ended keeps its ID until the client cancels it. */
  readonly #compactedIds = new Set<WatchId>();
  readonly #round = new ProgressRound<EtcdWatch>({
    watches: () => (this.#isClosed ? [] : this.#watches.values()),
    revision: () => this.#etcd.node.store.revision,
    report: (revision) => this.#sendControl(noId, {}, revision),
  });
  /** Chains requests so that watches are created in request order. */
  #begun: Promise<unknown> | undefined;
  #nextId = 0;
  /** Whether the caller has authenticated, or authentication is off. */
  #isAuthenticated = false;
  #isClosed = false;

  constructor(etcd: EtcdNode, setup: WatchSetup, call: ServedCall, events: RecentEvents) {
    this.events = events;
    this.pace = new WatchPace(setup.clock);
    this.#etcd = etcd;
    this.#setup = setup;
    this.#call = call;
    this.#caller = streamCaller(call.caller);
    this.#pump = new WatchPump({
      write: (bytes, sent) => call.send(bytes, sent),
      writePieces: (pieces, sent) => call.send(Buffer.concat(pieces), sent),
      turns: setup.turns,
      reader: setup.answers.open(() => call.drop()),
      unsentBytesMax: setup.limits.watchUnsentBytesMax,
      behind: (isBehind) => call.setPaused(isBehind),
    });
  }

  received(bytes: Uint8Array): void {
    this.#begun ??= this.#pausedUntil(this.#etcd.begun(this.#call));
    if (this.#begun === undefined) return this.#serve(bytes);
    this.#begun = this.#begun.then(
      () => this.#call.during(() => this.#serve(bytes)),
      (error: unknown) => this.#call.end(toEtcdError(error)),
    );
  }

  /** Pauses until the store is initialized, so that requests do not pile up without a leader. */
  #pausedUntil(begun: Promise<unknown> | undefined): Promise<unknown> | undefined {
    if (begun === undefined) return undefined;
    this.#call.setPaused(true);
    return begun.then(() => this.#call.setPaused(false));
  }

  inputEnded(): void {
    // The client has finished sending, but its watches continue until it disconnects.
  }

  closed(): void {
    this.#isClosed = true;
    this.#pump.stop();
    this.pace.close();
    for (const watch of [...this.#watches.values()]) this.#forget(watch);
  }

  header(revision: number): Uint8Array {
    return this.#etcd.header(revision);
  }

  leaseNames(): LeaseNames {
    return this.#etcd.node.store.leaseNames;
  }

  defer(work: () => void): void {
    this.#setup.clock.defer(() => {
      if (!this.#isClosed) this.#call.during(work);
    });
  }

  has(watch: EtcdWatch): boolean {
    return this.#watches.get(watch.id) === watch;
  }

  told(watch: EtcdWatch, { kind, revision }: WatchMessage): boolean {
    const isAskedByAll = this.#round.has(watch);
    // Defer, so that the stream-wide progress response cannot overtake the events it covers.
    if (isAskedByAll) this.defer(() => this.#round.told(watch, revision));
    if (kind === "events") return true;
    const hasStarted = this.#etcd.node.store.revision >= watch.requestedStart;
    return !isAskedByAll && hasStarted && this.#specs.get(watch.id)?.progress === true;
  }

  ended(watch: EtcdWatch, error: unknown): void {
    const spec = this.#specs.get(watch.id);
    this.#forget(watch);
    if (spec === undefined) return;
    if (isEngineError(error, "WATCH_BUFFER_OVERFLOW")) {
      // etcd silently lets slow readers catch up, so reopen the watch where it left off.
      const startRevision = Math.max(watch.sentRevision + 1, watch.startRevision);
      return this.#open(watch.id, { ...spec, startRevision });
    }
    this.#cancel(watch.id, error);
  }

  #serve(bytes: Uint8Array): void {
    if (this.#isClosed) return;
    const { requestUnion: request } = decodeLastingRequest(WatchRequestSchema, bytes);
    switch (request.case) {
      case "createRequest":
        return this.#create(request.value);
      case "cancelRequest": {
        const id = watchIdOf(request.value.watchId);
        const watch = this.#watches.get(id);
        if (watch !== undefined) this.#forget(watch);
        else if (!this.#compactedIds.delete(id)) return;
        return this.#sendControl(id, { canceled: true });
      }
      case "progressRequest":
        return this.#round.begin();
      default:
      // etcd ignores unknown requests.
    }
  }

  #create(request: WatchCreateRequest): void {
    const spec = specOf(request, this.#etcd.node.store);
    if (request.startRevision < 0n) return this.#refuse(refusal("compacted").message);
    if (isEmptyRange(spec)) return this.#refuse("mvcc: watcher range is empty");
    const id = this.#idFor(watchIdOf(request.watchId));
    if (id === undefined) {
      return this.#refuse("mvcc: duplicate watch ID provided on the WatchStream");
    }
    this.#open(id, spec, true);
  }

  /**
   * Returns the requested ID, or the next free one for 0. Returns `undefined` if the ID is taken.
   */
  #idFor(asked: WatchId): WatchId | undefined {
    if (asked !== 0) return this.#isTaken(asked) ? undefined : asked;
    while (this.#isTaken(this.#nextId)) this.#nextId += 1;
    this.#nextId += 1;
    return this.#nextId - 1;
  }

  #isTaken(id: WatchId): boolean {
    return this.#watches.has(id) || this.#compactedIds.has(id);
  }

  /** Opens a watch, and confirms it to the client if `isNew`. */
  #open(id: WatchId, spec: EtcdWatchSpec, isNew = false): void {
    const { node, quota } = this.#setup;
    const { connection } = this.#call;
    let watch: LocalWatch;
    try {
      watch = quota.open(connection, () => node.watch(spec, { caller: this.#caller }));
    } catch (error) {
      // As in etcd, a client that never logged in gets the error on the watch, not on the stream.
      if (!this.#isAuthenticated && isLogInMissing(error)) return this.#refuse(reasonOf(error));
      const isCompacted = isEngineError(error, "COMPACTED");
      if (isNew && !isCompacted && concernsWatch(error)) return this.#refuse(reasonOf(error));
      if (isNew && isCompacted) this.#sendControl(id, { created: true });
      return this.#cancel(id, error);
    }
    this.#isAuthenticated = true;
    const own = new EtcdWatch(id, watch, spec, this);
    this.#watches.set(id, own);
    this.#specs.set(id, spec);
    if (isNew) this.#sendControl(id, { created: true });
    this.#pump.add(own);
  }

  /** Cancels a watch, or ends the stream if the error affects all watches. */
  #cancel(id: WatchId, error: unknown): void {
    if (isLogInMissing(error)) return this.#call.end(loginEnded());
    if (!concernsWatch(error)) return this.#call.end(toEtcdError(error));
    if (!isEngineError(error, "COMPACTED")) {
      return this.#sendControl(id, { canceled: true, cancelReason: reasonOf(error) });
    }
    this.#compactedIds.add(id);
    if (this.#compactedIds.size > compactedIdsMax) {
      const [oldest = id] = this.#compactedIds;
      this.#compactedIds.delete(oldest);
    }
    const compactRevision = BigInt(this.#etcd.node.store.oldestRevision);
    this.#sendControl(id, { canceled: true, compactRevision }, 0);
  }

  #refuse(cancelReason: string): void {
    this.#sendControl(noId, { created: true, canceled: true, cancelReason });
  }

  #sendControl(
    id: WatchId,
    answer: Omit<Parameters<typeof encodeControl>[0], "$typeName" | "header" | "watchId">,
    revision = this.#etcd.node.store.revision,
  ): void {
    const header = { ...this.#etcd.headerMessage(), revision: BigInt(revision) };
    this.#pump.send(encodeControl({ ...answer, header, watchId: BigInt(id) }));
  }

  #forget(watch: EtcdWatch): void {
    if (!this.has(watch)) return;
    this.#watches.delete(watch.id);
    this.#specs.delete(watch.id);
    this.#setup.quota.leave(this.#call.connection);
    watch.watch.close();
    this.#round.left(watch);
  }
}

function isLogInMissing(error: unknown): boolean {
  return isEngineError(error, "UNAUTHENTICATED");
}

/** The error for a revoked login. It makes clients log in again and resume their watches. */
function loginEnded(): StatusError {
  return new StatusError("UNAVAILABLE", "etcdserver: the login has ended");
}

/** Formats a cancel reason like etcd, which uses Go's string form of a gRPC status. */
function reasonOf(error: unknown): string {
  const told = toEtcdError(error);
  if (!(told instanceof StatusError)) return String(error);
  const code = goNames[told.status] ?? "Unknown";
  return `rpc error: code = ${code} desc = ${told.message}`;
}

const goNames: Readonly<Record<string, string>> = {
  PERMISSION_DENIED: "PermissionDenied",
  UNAUTHENTICATED: "Unauthenticated",
  INVALID_ARGUMENT: "InvalidArgument",
  RESOURCE_EXHAUSTED: "ResourceExhausted",
};
