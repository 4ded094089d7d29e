import { isArray, isFunction, isOptions, optional } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import { checkNoOptions } from "../../client/api/arguments/no-options.ts";
import type { EngineOfApp, StartEngine } from "../engine-of-app.ts";

/** Injection token for the engine's client: `@Inject(ENGINE_CLIENT) client: EngineClient`. */
export const ENGINE_CLIENT = Symbol.for("d-engine/client");
/** Injection token for the engine itself. */
export const ENGINE = Symbol.for("d-engine/engine");

/** Options for `EngineModule.forRootAsync`. */
export interface EngineModuleAsyncOptions<Injected extends readonly unknown[] = readonly never[]> {
  /** Modules that export the providers listed in `inject`. */
  readonly imports?: readonly unknown[];
  /** Providers to pass to `useFactory` as arguments. */
  readonly inject?: readonly unknown[];
  /** Starts the engine. */
  readonly useFactory: (...injected: Injected) => EngineOfApp | Promise<EngineOfApp>;
}

/** A NestJS dynamic module, to be listed in a module's `imports`. */
export interface EngineModuleDefinition {
  readonly module: typeof EngineModule;
  readonly global: true;
  // biome-ignore lint/suspicious/noExplicitAny: NestJS may not be installed, so avoid its types
  readonly imports: any[];
  // biome-ignore lint/suspicious/noExplicitAny: NestJS may not be installed, so avoid its types
  readonly providers: any[];
  readonly exports: symbol[];
}

const checkForRoot = declareCall("EngineModule.forRoot", { start: isFunction });
const checkForRootAsync = declareCall("EngineModule.forRootAsync", {
  options: isOptions<EngineModuleAsyncOptions>({
    imports: optional(isArray),
    inject: optional(isArray),
    useFactory: isFunction,
  }),
  useFactory: isFunction,
});

/**
 * Starts an engine with a NestJS app and provides its client to all modules. The engine closes when the
 * app has shut down.
 *
 * @example
 * import { Module } from "@nestjs/common";
 *
 * @Module({ imports: [EngineModule.forRoot(() => SharedEngine.start("./data"))] })
 * class AppModule {}
 */
export class EngineModule {
  /** Creates the module with the engine that `start` returns. */
  static forRoot(start: StartEngine, ...extra: []): EngineModuleDefinition {
    checkNoOptions("forRoot", extra);
    checkForRoot({ start });
    return definitionOf({ useFactory: () => start() });
  }

  /**
   * Like `forRoot`, for an engine that needs injected dependencies to start, such as configuration.
   */
  static forRootAsync<Injected extends readonly unknown[]>(
    options: EngineModuleAsyncOptions<Injected>,
  ): EngineModuleDefinition {
    checkForRootAsync({ options, useFactory: options.useFactory });
    return definitionOf(options);
  }
}

function definitionOf<Injected extends readonly unknown[]>({
  imports = [],
  inject = [],
  useFactory,
}: EngineModuleAsyncOptions<Injected>): EngineModuleDefinition {
  const closer = Symbol("closes the engine");
  return {
    module: EngineModule,
    global: true,
    imports: [...imports],
    providers: [
      { provide: ENGINE, useFactory, inject: [...inject] },
      {
        provide: ENGINE_CLIENT,
        useFactory: (engine: EngineOfApp) => engine.client(),
        inject: [ENGINE],
      },
      {
        provide: closer,
        // This is the last lifecycle hook, so all requests have finished by then.
        useFactory: (engine: EngineOfApp) => ({ onApplicationShutdown: () => engine.close() }),
        inject: [ENGINE],
      },
    ],
    exports: [ENGINE, ENGINE_CLIENT],
  };
}
