/**
 * Runs d-engine in a framework that owns the process, such as Next.js or SvelteKit. Start with
 * {@link startEngine} and {@link runInBackground}.
 * @module d-engine/framework
 */

export { type BackgroundOptions, runInBackground } from "./background.ts";
export { startEngine } from "./start-engine.ts";
