import type { NodeId } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { KvQuery, KvQueryResult } from "../../../wire/codec/kv-command.ts";
import type {
  Bytes,
  CallOptions,
  MemberInfo,
  MembershipSnapshot,
  ReadOptions,
  ScanResult,
  WatchMembershipOptions,
} from "../client-types.ts";
import type { KeySelection } from "../key-selection.ts";
import type { StreamOwner } from "../single-reader.ts";
import type { Watch, WatchOptions } from "../watch-types.ts";
import { AbstractKvClient } from "./abstract-kv-client.ts";
import type { KvWriteOutcome, WriteOptions } from "./kv-port.ts";

export type Values = (Uint8Array | undefined)[];
export type QueryOptions = ReadOptions & Pick<WriteOptions, "mayBeHeld">;
export type MembershipStream = AsyncIterableIterator<MembershipSnapshot, undefined>;

/**
 * The way from a `BackendClient` to the store. Options arrive checked, and the caller can no longer
 * change the bytes. Any method may throw instead of rejecting.
 * @internal
 */
export interface Backend {
  readonly clock: Clock;
  /** Executes an encoded `WriteCommand`, and resolves to `finish(outcome)`. */
  write<T>(
    command: Uint8Array,
    finish: (outcome: KvWriteOutcome) => T,
    options: WriteOptions | undefined,
  ): Promise<T>;
  /** See `CommandLender.lend`. Only a node in this thread can lend memory. */
  lendCommand?(bytes: number): Uint8Array | undefined;
  /**
   * Reads one key faster than `read`, or returns `undefined` if it cannot. The key is not a copy.
   * The backend adds the caller's stack to errors.
   */
  get?(key: Bytes, options: ReadOptions | undefined): Promise<Values[number]> | undefined;
  read(keys: readonly Uint8Array[], options: ReadOptions | undefined): Promise<Values>;
  scan(prefix: Uint8Array, options: ReadOptions | undefined): Promise<ScanResult>;
  query(query: KvQuery, options: QueryOptions | undefined): Promise<KvQueryResult>;
  /** Checks and copies `selection` itself, with `spanOf`. */
  watch(selection: KeySelection, options: WatchOptions, owner: StreamOwner): Watch;
  members(options: CallOptions | undefined): Promise<readonly MemberInfo[]>;
  leaderId(options: CallOptions | undefined): Promise<NodeId | undefined>;
  /** The stream ends when `closing` aborts. */
  membership(options: WatchMembershipOptions, closing: AbortSignal): MembershipStream;
  /** Waits for the calls in flight. Called once, and no calls follow. Never rejects. */
  close(): Promise<void>;
}

/** Returns a backend that passes each call to `client`, which keeps its streams and stays open. */
export function backendOver(client: AbstractKvClient): Backend {
  return {
    clock: AbstractKvClient.clockOf(client),
    write: (command, finish, options) => client.carry(command, options).then(finish),
    get: (key, options) => client.get(key, options),
    read: (keys, options) => client.getMulti(keys, options),
    scan: (prefix, options) => client.scanPrefix(prefix, options),
    query: (query, options) => client.query(query, options),
    watch: (selection, options) => client.watch(selection, options),
    members: (options) => client.listMembers(options),
    leaderId: (options) => client.getLeaderId(options),
    membership: (options) => client.watchMembership(options),
    close: async () => undefined,
  };
}
