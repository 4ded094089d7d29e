import { Slab } from "@d-engine/codec";
import { isEngineError } from "@d-engine/core";
import type { LeaseNames } from "@d-engine/kv";
import {
  concernsWatch,
  decodeLastingRequest,
  type LocalWatch,
  type ServedCall,
  type ServedStream,
  type ServeStream,
  StatusError,
  type WatchMessage,
  WatchPump,
  type WatchSetup,
} from "@d-engine/node";
import { type WatchCreateRequest, WatchRequestSchema } from "@d-engine/proto/etcd";
import { answered, refusal } from "../errors.js";
import type { EtcdNode } from "../etcd-node.js";
import { EtcdWatch, type WatchHost } from "./etcd-watch.js";
import { ProgressRound } from "./progress-round.js";
import { RecentEvents } from "./recent-events.js";
import { encodeControl } from "./watch-answers.js";
import { WatchPace } from "./watch-pace.js";
import { type EtcdWatchSpec, isEmptyRange, specOf } from "./watch-request.js";

/** Many watches over one stream, on every role. */
export function serveWatch(etcd: EtcdNode, setup: WatchSetup): ServeStream {
  const events = new RecentEvents();
  return (call) => new EtcdWatches(etcd, setup, call, events);
}

/** Of watches that were never there. */
const noId = -1;

class EtcdWatches implements ServedStream, WatchHost {
  readonly events: RecentEvents;
  readonly pace: WatchPace;
  readonly answers = new Slab();
  readonly #etcd: EtcdNode;
  readonly #setup: WatchSetup;
  readonly #call: ServedCall;
  readonly #pump: WatchPump;
  readonly #watches = new Map<number, EtcdWatch>();
  readonly #specs = new Map<number, EtcdWatchSpec>();
  readonly #round = new ProgressRound<EtcdWatch>((revision) => this.#tell(noId, {}, revision));
  /** Watches are made in the order in which they were asked for. */
  #begun: Promise<unknown> | undefined;
  #nextId = 0;
  /** Whether the caller was found to be a user, or nobody was asked for one. */
  #isLetIn = false;
  #isClosed = false;

  constructor(etcd: EtcdNode, setup: WatchSetup, call: ServedCall, events: RecentEvents) {
    this.events = events;
    this.pace = new WatchPace(setup.clock);
    this.#etcd = etcd;
    this.#setup = setup;
    this.#call = call;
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
      (error: unknown) => this.#call.end(answered(error)),
    );
  }

  /** Without the pause, requests would pile up while the store has no leader to start it. */
  #pausedUntil(begun: Promise<unknown> | undefined): Promise<unknown> | undefined {
    if (begun === undefined) return undefined;
    this.#call.setPaused(true);
    return begun.then(() => this.#call.setPaused(false));
  }

  inputEnded(): void {
    // Who has nothing more to ask still wants the watches, until it hangs up.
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
    // Behind what is on its way: the answer to all must not come before the events that it speaks of.
    if (isAskedByAll) this.defer(() => this.#round.told(watch, revision));
    return kind === "events" || (!isAskedByAll && this.#specs.get(watch.id)?.progress === true);
  }

  ended(watch: EtcdWatch, error: unknown): void {
    const spec = this.#specs.get(watch.id);
    this.#forget(watch);
    if (spec === undefined) return;
    if (isEngineError(error, "WATCH_BUFFER_OVERFLOW")) {
      // etcd has slow readers wait, and they are told nothing of it.
      const startRevision = Math.max(watch.toldRevision + 1, watch.startRevision);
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
        const watch = this.#watches.get(Number(request.value.watchId));
        if (watch === undefined) return;
        this.#forget(watch);
        return this.#tell(watch.id, { canceled: true });
      }
      case "progressRequest":
        return this.#round.begin(this.#watches.values(), this.#etcd.node.store.revision);
      default:
      // etcd passes over what it does not know.
    }
  }

  #create(request: WatchCreateRequest): void {
    const spec = specOf(request, this.#etcd.node.store);
    if (request.startRevision < 0n) return this.#refuse(refusal("compacted").message);
    if (isEmptyRange(spec)) return this.#refuse("mvcc: watcher range is empty");
    const id = this.#idFor(Number(request.watchId));
    if (id === undefined) {
      return this.#refuse("mvcc: duplicate watch ID provided on the WatchStream");
    }
    const needsLeader = this.#call.headers.get("hasleader")[0] === "true";
    this.#open(id, { ...spec, needsLeader }, true);
  }

  /** The id that is asked for, or with 0 the next that is free; `undefined`: it is taken. */
  #idFor(asked: number): number | undefined {
    if (asked !== 0) return this.#watches.has(asked) ? undefined : asked;
    while (this.#watches.has(this.#nextId)) this.#nextId += 1;
    this.#nextId += 1;
    return this.#nextId - 1;
  }

  /** Opens a watch, of which the client is told if it `isNew`. */
  #open(id: number, spec: EtcdWatchSpec, isNew = false): void {
    const { node, quota } = this.#setup;
    const { caller, connection } = this.#call;
    let watch: LocalWatch;
    try {
      watch = quota.open(connection, () => node.watch(spec, { caller }));
    } catch (error) {
      // As in etcd, which has clients that come without a login know by the watch.
      if (!this.#isLetIn && isLogInMissing(error)) return this.#refuse(reasonOf(error));
      const isCompacted = isEngineError(error, "COMPACTED");
      if (isNew && !isCompacted && concernsWatch(error)) return this.#refuse(reasonOf(error));
      if (isNew && isCompacted) this.#tell(id, { created: true });
      return this.#cancel(id, error);
    }
    this.#isLetIn = true;
    const own = new EtcdWatch(id, watch, spec, this);
    this.#watches.set(id, own);
    this.#specs.set(id, spec);
    // Clients go on behind the revision of this answer if the connection breaks before any other.
    const { revision } = this.#etcd.node.store;
    if (isNew) this.#tell(id, { created: true }, Math.min(revision, watch.revision));
    this.#pump.add(own);
  }

  /** Tells that a watch is over, or ends the stream if the node can serve none. */
  #cancel(id: number, error: unknown): void {
    if (isLogInMissing(error)) return this.#call.end(loginEnded());
    if (!concernsWatch(error)) return this.#call.end(answered(error));
    if (!isEngineError(error, "COMPACTED")) {
      return this.#tell(id, { canceled: true, cancelReason: reasonOf(error) });
    }
    const compactRevision = BigInt(this.#etcd.node.store.oldestRevision);
    this.#tell(id, { canceled: true, compactRevision }, 0);
  }

  #refuse(cancelReason: string): void {
    this.#tell(noId, { created: true, canceled: true, cancelReason });
  }

  #tell(
    id: number,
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

/** Clients come back after this status, log in anew, and go on with all watches where they were. */
function loginEnded(): StatusError {
  return new StatusError("UNAVAILABLE", "etcdserver: the login has ended");
}

/** As etcd words it: a status as Go prints it. */
function reasonOf(error: unknown): string {
  const told = answered(error);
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
