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
export const BREAKS: readonly Break[] = [
  {
    why: "The setting had no effect, and an option that we would ignore is an error.",
    gone: ["setting limits.grpc_framing"],
  },
  {
    why: "Storage uses the checksums of Node.js, so a wrong function cannot make a directory unreadable.",
    gone: [
      "d-engine FileStorageOptions.crc32",
      "d-engine FileStorageOptions.sha256",
      "d-engine MemoryStorageOptions.sha256",
    ],
  },
];
