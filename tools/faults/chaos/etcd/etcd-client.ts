import { KV } from "../../../../src/wire/proto/etcd.ts";
import type {
  DescMessage,
  MessageInitShape,
  MessageShape,
} from "../../../../src/wire/proto/index.ts";
import type { Prng } from "../../../harness/index.ts";
import { drawKey } from "../clients/key-space.ts";
import type { RecordedOperation } from "../clients/recorded-operation.ts";
import type { MemberCalls, Method } from "./member-calls.ts";

export interface EtcdClientOptions {
  readonly name: string;
  readonly random: Prng;
  readonly nowNs: () => number;
  readonly record: (operation: RecordedOperation) => void;
  /** Random call timeouts are scaled from this value. */
  readonly electionTimeoutMs: number;
}

type Attempt = Pick<RecordedOperation, "op" | "key" | "value" | "expect" | "stale" | "node">;
type Answered = Pick<RecordedOperation, "value" | "done" | "rev">;

const weights = { put: 30, get: 25, stale: 10, cas: 20, delete: 6 } as const;

/** Errors that a node returns only for writes that will never take effect. */
const refusals: ReadonlySet<string> = new Set([
  "etcdserver: no leader",
  "etcdserver: leader changed",
]);

/** A typical etcd client: it uses any member and never retries a write. */
export class EtcdClient {
  readonly #options: EtcdClientOptions;
  /** The last value seen for each key, used as the expected value in compares. */
  readonly #seen = new Map<string, string | undefined>();
  #written = 0;

  constructor(options: EtcdClientOptions) {
    this.#options = options;
  }

  /**
   * Runs one random operation on the member named `node`. Resolves to whether it got a response.
   */
  async once(node: string, member: MemberCalls): Promise<boolean> {
    const { random, nowNs } = this.#options;
    const key = drawKey(nowNs(), random, Number.MAX_SAFE_INTEGER);
    const kind = random.weighted(weights);
    switch (kind) {
      case "put": {
        const attempt = { op: "put", key, value: this.#value() } as const;
        const request = { key: bytes(key), value: bytes(attempt.value) };
        return await this.#ask(member, attempt, KV.method.put, request, ({ header }) => ({
          rev: Number(header!.revision),
        }));
      }
      case "delete": {
        const request = { key: bytes(key) };
        const { deleteRange } = KV.method;
        return await this.#ask(member, { op: "delete", key }, deleteRange, request, (answer) =>
          changed(answer.deleted > 0n, answer.header!.revision),
        );
      }
      case "get":
      case "stale": {
        const serializable = kind === "stale";
        const attempt = {
          op: "get",
          key,
          ...(serializable ? { stale: true as const, node } : {}),
        } as const;
        const request = { key: bytes(key), serializable };
        return await this.#ask(member, attempt, KV.method.range, request, ({ kvs: [pair] }) => ({
          value: pair && text(pair.value),
        }));
      }
      case "cas":
        return await this.#swap(key, member);
    }
  }

  async #swap(key: string, member: MemberCalls): Promise<boolean> {
    const expect = this.#seen.get(key);
    const value = this.#value();
    const compare =
      expect === undefined
        ? { target: 0 as const, targetUnion: { case: "version" as const, value: 0n } }
        : { target: 3 as const, targetUnion: { case: "value" as const, value: bytes(expect) } };
    const put = { key: bytes(key), value: bytes(value) };
    const request = {
      compare: [{ key: bytes(key), ...compare }],
      success: [{ request: { case: "requestPut" as const, value: put } }],
    };
    return await this.#ask(
      member,
      { op: "cas", key, value, expect },
      KV.method.txn,
      request,
      (answer) => changed(answer.succeeded, answer.header!.revision),
    );
  }

  async #ask<Request extends DescMessage, Response extends DescMessage>(
    member: MemberCalls,
    attempt: Attempt,
    method: Method<Request, Response>,
    request: MessageInitShape<Request>,
    read: (answer: MessageShape<Response>) => Answered,
  ): Promise<boolean> {
    const { name: client, nowNs, record, random, electionTimeoutMs } = this.#options;
    const timeoutMs = Math.ceil(random.logUniform(electionTimeoutMs / 4, electionTimeoutMs * 6));
    const begun = { client, ...attempt, call: nowNs() };
    const result = await member.ask(method, request, timeoutMs);
    const ended = { ...begun, return: nowNs() };
    if ("answer" in result) {
      const answered = read(result.answer);
      record({ ...ended, ...answered, status: "ok" });
      this.#remember(attempt, answered);
      return true;
    }
    const hasNoEffect = attempt.op === "get" || refusals.has(result.text);
    record({ ...ended, status: hasNoEffect ? "fail" : "unknown", error: result.text });
    return false;
  }

  #remember({ op, key, value, stale }: Attempt, answered: Answered): void {
    if (op === "get" && stale !== true) this.#seen.set(key, answered.value);
    else if (op === "delete") this.#seen.set(key, undefined);
    else if (op !== "get" && answered.done !== false) this.#seen.set(key, value);
  }

  /** Returns a value that is unique within the run. */
  #value(): string {
    this.#written += 1;
    return `${this.#options.name}.${this.#written}`;
  }
}

function changed(done: boolean, revision: bigint): Answered {
  return done ? { done, rev: Number(revision) } : { done };
}

function bytes(value: string): Uint8Array {
  return Buffer.from(value);
}

function text(value: Uint8Array): string {
  return Buffer.from(value).toString();
}
