import { randomUUID } from "node:crypto";
import { EngineError } from "../../../base/errors.ts";
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import type { AuthAdmin } from "../../../client/api/admin/auth-admin.ts";
import type { ClusterAdmin, SnapshotOptions } from "../../../client/api/admin/cluster-admin.ts";
import {
  type ControlRequest,
  type EngineStatus,
  effectOf,
  type HostDuty,
  optionsOf,
} from "./control-calls.ts";

/** The parts of an engine that other threads and processes may call. */
export interface Controlled {
  readonly admin: () => ClusterAdmin;
  readonly auth: () => AuthAdmin;
  readonly metrics: () => unknown;
  readonly status: () => EngineStatus;
  /** Uploads the last writes of a program that ends without closing its engine. */
  readonly backUpBeforeExit?: () => Promise<void> | undefined;
  readonly memberClocks?: () => Promise<unknown>;
  /** Leaves the directory to a process that has `duty`. Returns false if the node stays without it. */
  readonly handOver?: (duty: HostDuty) => boolean;
}

const downloadsMax = 8;
/** A download that is not read for this long is closed, since its caller has probably died. */
const downloadIdleMs = 60_000;

interface Download {
  readonly pieces: AsyncIterator<Uint8Array>;
  idle: Timer;
}

/** Executes `ControlRequest`s on an engine in this thread. */
export class ControlServer {
  readonly #engine: Controlled;
  readonly #clock: Clock;
  readonly #downloads = new Map<unknown, Download>();

  constructor(engine: Controlled, clock: Clock) {
    this.#engine = engine;
    this.#clock = clock;
  }

  async call({ method, args }: ControlRequest, signal?: AbortSignal): Promise<unknown> {
    switch (method) {
      case "metrics":
        return this.#engine.metrics();
      case "status":
        return this.#engine.status();
      case "memberClocks":
        return (await this.#engine.memberClocks?.()) ?? [];
      case "backUpBeforeExit":
        return await this.#engine.backUpBeforeExit?.();
      case "handOver":
        return this.#engine.handOver?.(args[0] === "backups" ? "backups" : "listen") ?? false;
      case "openDownload":
        return this.#openDownload(args[0] as SnapshotOptions | undefined);
      case "readDownload":
        return await this.#readDownload(args[0]);
      case "closeDownload":
        return await this.#closeDownload(args[0]);
      default:
        return await this.#invoke(method, args, signal);
    }
  }

  async close(): Promise<void> {
    await Promise.all([...this.#downloads.keys()].map((id) => this.#closeDownload(id)));
  }

  #invoke(method: string, args: readonly unknown[], signal: AbortSignal | undefined): unknown {
    if (effectOf(method) === undefined) {
      throw new EngineError("UNIMPLEMENTED", `the host's version has no method ${method}`);
    }
    const [owner, name = ""] = method.split(".");
    const target = owner === "admin" ? this.#engine.admin() : this.#engine.auth();
    const options = optionsOf(args);
    // `true` marks the place of the caller's signal.
    const given = options?.signal === true ? [...args.slice(0, -1), { ...options, signal }] : args;
    return Reflect.apply(Reflect.get(target, name), target, given);
  }

  #openDownload(options: SnapshotOptions | undefined): string {
    if (this.#downloads.size >= downloadsMax) {
      const message = `${downloadsMax} snapshot downloads are already open; finish one first`;
      throw new EngineError("RATE_LIMITED", message);
    }
    const id = randomUUID();
    const pieces = this.#engine.admin().downloadSnapshot(options)[Symbol.asyncIterator]();
    this.#downloads.set(id, { pieces, idle: this.#closeWhenIdle(id) });
    return id;
  }

  async #readDownload(id: unknown): Promise<Uint8Array | undefined> {
    const download = this.#downloads.get(id);
    if (download === undefined) {
      const why = `the host changed, or it was not read for ${downloadIdleMs} ms`;
      throw new EngineError("CLUSTER_UNAVAILABLE", `the snapshot download has ended: ${why}`);
    }
    download.idle.cancel();
    try {
      const { done, value } = await download.pieces.next();
      return done ? undefined : value;
    } finally {
      download.idle = this.#closeWhenIdle(id);
    }
  }

  #closeWhenIdle(id: unknown): Timer {
    return this.#clock.setTimer(downloadIdleMs, () => void this.#closeDownload(id));
  }

  async #closeDownload(id: unknown): Promise<void> {
    const download = this.#downloads.get(id);
    this.#downloads.delete(id);
    download?.idle.cancel();
    // The file was only read, so a failure to close it loses nothing.
    await download?.pieces.return?.().catch(() => undefined);
  }
}
