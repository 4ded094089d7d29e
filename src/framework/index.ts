/**
 * Runs d-engine in a framework that owns the process, such as Next.js or SvelteKit. Start with
 * {@link startEngine} and {@link runInBackground}.
 * @module d-engine/framework
 */

export { type BackgroundOptions, runInBackground } from "./framework/background.js";
export { startEngine } from "./framework/start-engine.js";
