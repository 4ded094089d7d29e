/**
 * A Fastify plugin that starts and closes an engine with the app. Start with {@link enginePlugin}.
 * @module @d-engine/adapters/fastify
 */

export type { EngineOfApp, StartEngine } from "../engine-of-app.js";
export type { EnginePluginOptions, FastifyApp } from "./engine-plugin.js";
export { enginePlugin } from "./engine-plugin.js";
