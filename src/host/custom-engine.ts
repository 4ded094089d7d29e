import {
  checkOf,
  isAnything,
  isFunction,
  isObject,
  isOptions,
  optional,
} from "../client/api/arguments/checks.ts";
import { declareCall, declareOptions } from "../client/api/arguments/declare-call.ts";
import { checkNoOptions, hasOptions, rejectOptions } from "../client/api/arguments/no-options.ts";
import {
  type CallOptions,
  type Consistency,
  READ_CHECKS,
  type ReadOptions,
} from "../client/api/client-types.ts";
import type { Driver } from "../member/node/driver/driver.ts";
import { wrapOpaque } from "../member/node/driver/membership/system-command.ts";
import type { DriverMetrics } from "../member/node/driver/metrics/metrics.ts";
import { guardedHooks } from "../member/server/observability/guarded-hooks.ts";
import { ProcessRef } from "../member/server/process-ref.ts";
import { type EngineSettingsInput, resolveSettings } from "../member/server/settings/options.ts";
import type { StartHooks } from "../member/server/settings/start-hooks.ts";
import { startNode } from "../member/server/start-node.ts";
import { whileStarting } from "../platform/threads/file-calls.ts";
import type { StateMachine } from "../raft/ports/state-machine.ts";
import type { NodeIdentity, StorageEngine } from "../raft/ports/storage-engine.ts";
import { driverView, elected } from "./driver-view.ts";
import { EngineHandle } from "./engine-handle.ts";

/** Settings for an engine with custom storage or a custom state machine. */
export type CustomEngineConfig = EngineSettingsInput & StartHooks;

/** The components that `EmbeddedEngine.startCustom` builds an engine from. */
export interface CustomEngineParts<Result> {
  readonly storage: StorageEngine;
  /**
   * The state machine, either empty or in the state left by an earlier run on the same storage.
   * Once the engine has started, nothing else may modify it.
   */
  readonly stateMachine: StateMachine<Result>;
  readonly config?: CustomEngineConfig;
}

const options = isOptions<ReadOptions>(READ_CHECKS);
const isCommand = checkOf("a Uint8Array", (value) => value instanceof Uint8Array);
const checkStart = declareCall("startCustom", {
  storage: isObject,
  stateMachine: isObject,
  config: optional(isObject),
});
const checkParts = declareOptions<CustomEngineParts<unknown>>("startCustom", {
  storage: isAnything,
  stateMachine: isAnything,
  config: isAnything,
});
const checkPropose = declareCall("propose", { command: isCommand, options });
const checkRead = declareCall("read", { serve: isFunction, options });

/** A running engine with your own storage or state machine. */
export class CustomEngine<Result> extends EngineHandle {
  readonly #driver: Driver<Result>;

  private constructor(driver: Driver<Result>) {
    super(driverView(driver));
    this.#driver = driver;
  }

  /** Equivalent to `EmbeddedEngine.startCustom`. */
  static start<Result>(parts: CustomEngineParts<Result>): Promise<CustomEngine<Result>> {
    return new ProcessRef().during(whileStarting(() => CustomEngine.#start(parts)));
  }

  static async #start<Result>(parts: CustomEngineParts<Result>): Promise<CustomEngine<Result>> {
    const { storage, stateMachine, config = {} } = parts ?? {};
    checkParts(parts);
    checkStart({ storage, stateMachine, config });
    const { logger, onProgress, signal, ...settings } = config;
    const resolved = resolveSettings(settings);
    const { driver } = await startNode({
      storage,
      stateMachine,
      settings: resolved,
      ...guardedHooks({ logger, onProgress }),
      signal,
    });
    const engine = new CustomEngine(driver);
    await elected(engine, driver, signal);
    return engine;
  }

  /**
   * Replicates a command. Resolves to the state machine's result once the command is durable on a
   * majority and applied locally. The bytes are copied before this returns.
   *
   * Aborting rejects with `signal.reason`. The command may still take effect, as it may after any
   * error whose `outcome` is `unknown`.
   *
   * @throws EngineError the same errors as `EngineClient.put`
   */
  async propose(command: Uint8Array, options?: CallOptions): Promise<Result> {
    checkPropose({ command, options });
    return await this.#driver.propose(wrapOpaque(command), asIs, options);
  }

  /**
   * Waits until the state machine is as up to date as `consistency` requires, then calls `serve`
   * synchronously, exactly once, and resolves to its result.
   *
   * @example
   * const counter = new Counter();
   * const storage = nodeFileStorage("./data");
   * const engine = await EmbeddedEngine.startCustom({ storage, stateMachine: counter });
   * const total = await engine.read(() => counter.total, { consistency: "linearizable" });
   */
  async read<T>(
    serve: () => T,
    options?: CallOptions & { readonly consistency?: Consistency },
  ): Promise<T> {
    checkRead({ serve, options });
    return await this.#driver.read(serve, options);
  }

  /** The node and cluster IDs, which are fixed when the data directory is created. */
  override get identity(): NodeIdentity {
    return this.#driver.identity;
  }

  /** Returns the engine's counters since startup and its current queue lengths. */
  metrics(...extra: []): DriverMetrics {
    checkNoOptions("metrics", extra);
    return this.#driver.metrics();
  }

  /**
   * Waits up to `closeTimeoutMs` for accepted calls, then closes the storage. Later calls reject
   * with `CLOSED`. Safe to call more than once. Never rejects; `closed` reports any error.
   */
  close(...extra: []): Promise<void> {
    if (hasOptions(extra)) return rejectOptions("close", extra);
    return this.keepAlive.during(this.#driver.close());
  }
}

function asIs<Result>(result: Result): Result {
  return result;
}
