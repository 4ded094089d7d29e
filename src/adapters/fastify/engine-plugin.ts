import { isFunction, isOptions } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import type { EngineOfApp, StartEngine } from "../engine-of-app.ts";

/** The subset of a Fastify instance that the plugin uses. */
export interface FastifyApp {
  /** Exposes the engine as `app.engine`. */
  decorate(name: "engine", engine: EngineOfApp): unknown;
  /** Registers the hook that closes the engine with the app. */
  addHook(name: "onClose", close: () => Promise<void>): unknown;
}

/** Options for `enginePlugin`. */
export interface EnginePluginOptions {
  /**
   * Starts the engine. The app waits for the engine before listening, and closes it on shutdown.
   */
  readonly start: StartEngine;
}

const checkPlugin = declareCall("enginePlugin", {
  options: isOptions<EnginePluginOptions>({ start: isFunction }),
  start: isFunction,
});

/**
 * Starts an engine with a Fastify app and exposes it as `fastify.engine` in every plugin and route.
 * The engine closes after the last request. In TypeScript, declare the type of `engine` once, as in
 * the example.
 *
 * @example
 * import Fastify from "fastify";
 *
 * declare module "fastify" {
 *   interface FastifyInstance {
 *     readonly engine: SharedEngine;
 *   }
 * }
 * const app = Fastify();
 * await app.register(enginePlugin, { start: () => SharedEngine.start("./data") });
 * app.post("/invoices", () => withLock(app.engine.client(), "invoices", render));
 */
export async function enginePlugin(
  fastify: FastifyApp,
  options: EnginePluginOptions,
): Promise<void> {
  const { start } = options;
  checkPlugin({ options: { start }, start });
  const engine = await start();
  fastify.addHook("onClose", () => engine.close());
  fastify.decorate("engine", engine);
}

/** Disables encapsulation, as `fastify-plugin` would, so the whole app can see the engine. */
Object.assign(enginePlugin, {
  [Symbol.for("skip-override")]: true,
  [Symbol.for("fastify.display-name")]: "d-engine",
});
