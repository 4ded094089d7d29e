/**
 * A NestJS module that starts and closes an engine with the app. Start with {@link EngineModule}.
 * @module @d-engine/adapters/nestjs
 */

export type { EngineOfApp, StartEngine } from "../engine-of-app.js";
export type { EngineModuleAsyncOptions, EngineModuleDefinition } from "./engine-module.js";
export { ENGINE, ENGINE_CLIENT, EngineModule } from "./engine-module.js";
