export type { ConsoleLevel } from "./api-types.js";
export type { ConsoleOptions } from "./console.js";
export { CONSOLE_LEVELS, Console } from "./console.js";
