import { checkTimeout } from "../../../base/check-timeout.ts";
import { EngineError } from "../../../base/errors.ts";
import { realTime } from "../../../base/timing/real-time.ts";
import { abortable } from "../../../base/timing/sleep.ts";
import {
  COMPACT_TIMEOUT_MS,
  type ListRequest,
  SPACE_TIMEOUT_MS,
  type SpaceRequest,
} from "../../../client/api/admin/space-requests.ts";
import type {
  Compacted,
  KeyListing,
  SpaceContents,
  SpaceReport,
  StoreUsage,
} from "../../../client/api/admin/space-types.ts";
import { readDenialOf } from "../../../store/kv/auth/authorize.ts";
import { type KeyRange, prefixRange, shortBound } from "../../../store/kv/prefix-range.ts";
import { type FileBytes, measureFiles } from "../../../store/storage/node/measure-files.ts";
import { nodeClock } from "../../../store/storage/node/node-clock.ts";
import { keyToString } from "../../../wire/codec/key-string.ts";
import { accessOf, type Caller, throwDenial } from "../../node/kv-node/caller.ts";
import type { KvNode } from "../../node/kv-node/kv-node.ts";
import type { LocalNode, NodeSpace, ReadRequestOptions } from "../../node/kv-node/local-node.ts";
import type { DiskSpace } from "../disk-space.ts";
import { ProcessRef } from "../process-ref.ts";
import { catchUp, compactHistory } from "./compact-history.ts";
import { listedRange, listKeys } from "./list-keys.ts";
import { measureContents } from "./measure-contents.ts";
import { splitDirectory, totalOf } from "./split-directory.ts";
import { usageOf } from "./store-usage.ts";

/** Each scan keeps a view of the store alive, and takes a slice of every event-loop iteration. */
const scansMax = 8;
const sliceMs = 2;

/** Serves `space`, `compact` and `listKeys` for a key-value node. */
export class StoreSpace implements NodeSpace {
  readonly #node: KvNode;
  readonly #diskSpace: DiskSpace;
  readonly #directory: string | undefined;
  #scans = 0;
  /** Reports share a measurement, because anyone may ask for one and it visits every file. */
  #measuring: Promise<FileBytes> | undefined;

  constructor(node: KvNode, diskSpace: DiskSpace, directory: string | undefined) {
    this.#node = node;
    this.#diskSpace = diskSpace;
    this.#directory = directory;
  }

  usage(): StoreUsage {
    return usageOf(this.#node, this.#diskSpace);
  }

  report(request: SpaceRequest, options: ReadRequestOptions): Promise<SpaceReport> {
    const { driver, store, identity } = this.#node;
    const { timeoutMs = SPACE_TIMEOUT_MS } = options;
    const late = () =>
      new EngineError("CLUSTER_UNAVAILABLE", `measuring the store took more than ${timeoutMs} ms`);
    return this.#within({ ...options, timeoutMs }, late, async (signal) => {
      driver.checkServing();
      const contents = request.totalsOnly
        ? undefined
        : await this.#scan(request, options.caller, signal);
      const [files] = await Promise.all([this.#files(), this.#diskSpace.look()]);
      const stored = { keys: store.keys, liveBytes: store.bytes, historyBytes: store.historyBytes };
      return {
        ...{ nodeId: identity.nodeId, usage: this.usage(), ...stored },
        ...(files && { directory: splitDirectory(files, stored) }),
        ...(contents && { contents }),
      };
    });
  }

  async list(request: ListRequest, options: ReadRequestOptions): Promise<KeyListing> {
    const range = listedRange(request);
    const { time } = this.#node.driver;
    return await this.#node.readWith(
      (store) => {
        this.#checkRead(options.caller, range);
        const { deadlineOf } = this.#node.deferred;
        const times = { clusterMs: time.nowMs(), wallMs: time.clock.wallMs(), deadlineOf };
        return listKeys(store.view().state, request, times);
      },
      { ...options, consistency: request.consistency },
      () => [range],
    );
  }

  compactHistory(revision: number, via: LocalNode, options: ReadRequestOptions): Promise<void> {
    return compactHistory(this.#node, via, revision, options);
  }

  async release(options: ReadRequestOptions): Promise<Compacted> {
    const node = this.#node;
    const { caller, timeoutMs = COMPACT_TIMEOUT_MS } = options;
    node.auth.checkRoot(caller, "compact the data directory");
    const late = () =>
      new EngineError(
        "OUTCOME_UNKNOWN",
        `the compaction has not finished within ${timeoutMs} ms, and continues`,
      );
    return await this.#within({ ...options, timeoutMs }, late, async (signal) => {
      // The snapshot of a follower must include the compaction that the leader has just committed.
      await catchUp(node, { signal });
      const bytesBefore = await this.#totalBytes();
      const logKeptFor = await node.driver.releaseSpace();
      return {
        ...{ oldestRevision: node.store.oldestRevision, nodeId: node.identity.nodeId },
        ...{ bytesBefore, bytesAfter: await this.#totalBytes() },
        ...(logKeptFor && { logKeptFor }),
      };
    });
  }

  async #scan(
    { prefix: given, limit }: SpaceRequest,
    caller: Caller | undefined,
    signal: AbortSignal,
  ): Promise<SpaceContents> {
    const { driver, store } = this.#node;
    const prefix = keyToString(shortBound(given));
    this.#checkRead(caller, prefixRange(prefix));
    if (this.#scans >= scansMax) {
      const message = `${scansMax} calls are already measuring the keys; try again in a second`;
      throw new EngineError("RATE_LIMITED", message, { retryAfterMs: 1_000 });
    }
    const steps = measureContents(store.view().state.records, prefix, limit);
    this.#scans += 1;
    try {
      for (;;) {
        await new Promise<void>((resolve) => realTime.setImmediate(resolve));
        signal.throwIfAborted();
        driver.checkServingData();
        const untilMs = realTime.nowMs() + sliceMs;
        do {
          const step = steps.next();
          if (step.done) return step.value;
        } while (realTime.nowMs() < untilMs);
      }
    } finally {
      this.#scans -= 1;
    }
  }

  #checkRead(caller: Caller | undefined, range: KeyRange): void {
    const access = accessOf(this.#node.store.auth, caller);
    if (access !== undefined) throwDenial(readDenialOf(access, range));
  }

  #files(): Promise<FileBytes> | undefined {
    if (this.#directory === undefined) return undefined;
    this.#measuring ??= measureFiles(this.#directory).finally(() => {
      this.#measuring = undefined;
    });
    return this.#measuring;
  }

  async #totalBytes(): Promise<number> {
    return this.#directory === undefined ? 0 : totalOf(await measureFiles(this.#directory));
  }

  /** Runs `work` until it ends, the caller aborts, or time is up. */
  async #within<T>(
    { signal, timeoutMs }: ReadRequestOptions & { readonly timeoutMs: number },
    late: () => EngineError,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    signal?.throwIfAborted();
    const over = new AbortController();
    const timer = nodeClock.setTimer(checkTimeout(timeoutMs), () => over.abort(late()));
    try {
      const bounded = abortable(abortable(work(over.signal), over.signal), signal);
      return await new ProcessRef().during(bounded);
    } finally {
      timer.cancel();
      over.abort();
    }
  }
}
