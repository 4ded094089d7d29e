/**
 * A NestJS module that starts and closes an engine with the app. Start with {@link EngineModule}.
 * @module d-engine/adapters/nestjs
 */

export type { EngineOfApp, StartEngine } from "../engine-of-app.ts";
export type { EngineModuleAsyncOptions, EngineModuleDefinition } from "./engine-module.ts";
export { ENGINE, ENGINE_CLIENT, EngineModule } from "./engine-module.ts";
