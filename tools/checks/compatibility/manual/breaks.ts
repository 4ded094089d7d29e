import type { Break } from "./released-manual.ts";

/**
 * The deliberate breaks since the last release. The changelog must explain each of them. Empty this list
 * when you record a release. For example:
 *
 *     {
 *       why: "One name for each option is easier to learn.",
 *       gone: ["d-engine/jobs QueueOptions.schema"],
 *       edits: [{ file: "docs/jobs.md", was: "{ schema: Mail }", now: "{ check: Mail }" }],
 *     },
 */
export const BREAKS: readonly Break[] = [];
