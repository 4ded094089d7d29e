import type { EngineError } from "../../../base/errors.ts";
import { hasOptions, rejectOptions } from "../../../client/api/arguments/no-options.ts";
import type { CallOptions } from "../../../client/api/client-types.ts";
import { writeOutcome } from "../../../client/api/kv/encoding-client.ts";
import type { KvOutcome, KvWriteOutcome, WriteOptions } from "../../../client/api/kv/kv-port.ts";
import type { GrantOptions, Lease } from "../../../client/api/kv/lease.ts";
import type { ClientSession } from "../../../client/api/sessions/client-session.ts";
import { PrimaryClient } from "../../../client/api/sessions/primary-client.ts";
import type { SessionOptions } from "../../../client/api/sessions/session-options.ts";
import type { RemoteClient } from "../../../client/remote/remote-client.ts";
import type { KvCommand } from "../../../wire/codec/kv-command.ts";
import type { LeasePutCommand } from "../../../wire/codec/put-command.ts";
import { encodeKvWrite } from "../../../wire/codec/write-marks.ts";
import { HostConnection } from "./host-connection.ts";
import { SharedBackend, type SharedSurroundings } from "./shared-backend.ts";

/** The client of a shared engine. It ties its leases and sessions to this process. */
export class SharedClient extends PrimaryClient {
  readonly #engine: SharedSurroundings;
  readonly #backend: SharedBackend;
  /** Closes what only this client uses. */
  readonly #release: () => Promise<void>;
  #closed: Promise<void> | undefined;

  /** Takes ownership of `guest`, unless it is a connection that several clients share. */
  constructor(
    engine: SharedSurroundings,
    guest: RemoteClient | HostConnection,
    onClosed: () => void = () => undefined,
    explain: (error: EngineError) => EngineError = (error) => error,
  ) {
    const connection = guest instanceof HostConnection ? guest : new HostConnection(engine, guest);
    const backend = new SharedBackend(engine, connection, explain);
    super(backend);
    this.#engine = engine;
    this.#backend = this.writeOrder = backend;
    this.writesExactlyOnce = engine.exactlyOnce;
    this.standby = connection.standby = engine.standby;
    connection.onSession ??= sessionHolder(engine);
    this.#release = async () => {
      if (connection !== guest) await backend.calls.during(connection.close());
      onClosed();
    };
  }

  /** @internal */
  override get engineFailure(): EngineError | undefined {
    return this.#engine.failure;
  }

  /**
   * Bypasses the shared session and its queue. The sender retries the command itself, and a lease
   * renewal must not wait behind a burst of writes.
   * @internal
   */
  override carry(command: Uint8Array, options?: WriteOptions): Promise<KvWriteOutcome> {
    try {
      this.checkOpen();
      return this.#backend.writeDirectly(command, writeOutcome, options);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** @internal */
  override execute(
    command: KvCommand | LeasePutCommand,
    options?: CallOptions,
  ): Promise<KvOutcome> {
    // Sessions are built on these commands, and their senders retry them, so send them directly.
    const isPlain =
      command.kind === "leaseKeepAlive" || (command.kind === "leaseGrant" && command.session);
    if (isPlain) return this.#executePlain(command, options);
    const bounds: WriteOptions | undefined =
      command.kind === "leaseGrant" ? { ...options, mayBePassed: true } : options;
    return super.execute(command, bounds);
  }

  async #executePlain(command: KvCommand, options: CallOptions | undefined): Promise<KvOutcome> {
    return await this.carry(encodeKvWrite(this.slab, command), options);
  }

  override async grantLease(ttlMs: number, options: GrantOptions = {}): Promise<Lease> {
    const lease = await super.grantLease(ttlMs, options);
    // A caller-chosen id could be reused by another client before our death is detected.
    const isOwn = options.id === undefined || options.id === 0;
    if (isOwn && options.keepAlive !== false) this.#engine.hold(lease.id, lease.lost);
    this.#engine.granted?.(lease);
    return lease;
  }

  override async openSession(options?: SessionOptions): Promise<ClientSession> {
    this.checkOpen();
    this.#backend.checkOpen();
    const session = await this.#backend.calls.during(super.openSession(options));
    sessionHolder(this.#engine)(session);
    return session;
  }

  override close(...extra: []): Promise<void> {
    if (hasOptions(extra)) return rejectOptions("close", extra);
    this.#closed ??= super.close().then(this.#release);
    return this.#closed;
  }
}

/**
 * Returns a function that ties a session to this process until it expires or is closed. It is not a
 * method, because the connection keeps the function and must not keep a client alive.
 */
function sessionHolder(engine: SharedSurroundings): (session: ClientSession) => void {
  return (session) => {
    const ended = new AbortController();
    session.expired.addEventListener("abort", () => ended.abort(), { once: true });
    session.onClose(() => ended.abort());
    engine.hold(session.id, ended.signal);
  };
}
