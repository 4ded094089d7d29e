/**
 * A Fastify plugin that starts and closes an engine with the app. Start with {@link enginePlugin}.
 * @module d-engine/adapters/fastify
 */

export type { EngineOfApp, StartEngine } from "../engine-of-app.ts";
export type { EnginePluginOptions, FastifyApp } from "./engine-plugin.ts";
export { enginePlugin } from "./engine-plugin.ts";
