import {
  Watch,
  type WatchCreateRequest,
  type WatchResponse,
} from "../../../../src/wire/proto/etcd.ts";
import type { SeenEvent, Sighting } from "../coordination/sighting.ts";
import type { MemberCalls } from "./member-calls.ts";

/**
 * Watches all keys the way etcd's Go client does: after a disconnect it transparently resumes on
 * any member, starting after the last revision received.
 */
export class EtcdWatcher {
  readonly #name: string;
  readonly #record: (sighting: Sighting) => void;
  /** The first revision not yet received, or 0 before the watch is created. */
  #next = 0;

  constructor(name: string, record: (sighting: Sighting) => void) {
    this.#name = name;
    this.#record = record;
  }

  /** Watches on this member until the stream ends or the signal aborts. */
  async follow(member: MemberCalls, signal: AbortSignal): Promise<void> {
    const all = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
    const value = { ...all, startRevision: BigInt(this.#next) } as WatchCreateRequest;
    const request = { requestUnion: { case: "createRequest" as const, value } };
    await member.follow(Watch.method.watch, request, (answer) => this.#received(answer), signal);
  }

  ended(): void {
    if (this.#next === 0) return;
    this.#record({ kind: "watch ended", watch: this.#name, untilRevision: this.#next - 1 });
  }

  #received({ header, created, canceled, cancelReason, events }: WatchResponse): void {
    const revision = Number(header!.revision);
    if (canceled) {
      const what = `was canceled at ${revision}: ${cancelReason}`;
      this.#record({ kind: "problem", who: this.#name, what });
      return;
    }
    // The confirmation of a resumed watch has the newest revision, whose events are yet to come.
    if (created && this.#next !== 0) return;
    if (created) {
      this.#record({ kind: "watch began", watch: this.#name, afterRevision: revision });
    }
    if (events.length > 0) {
      const batch = events.map(seen);
      this.#record({ kind: "batch", watch: this.#name, revision, events: batch });
    }
    this.#next = Math.max(this.#next, revision + 1);
  }
}

function seen({ type, kv }: WatchResponse["events"][number]): SeenEvent {
  const { key, value, modRevision } = kv!;
  const kind = type === 0 ? "put" : "delete";
  const [name, content] = [key, value].map((bytes) => Buffer.from(bytes).toString());
  return { revision: Number(modRevision), kind, key: name!, value: content! };
}
