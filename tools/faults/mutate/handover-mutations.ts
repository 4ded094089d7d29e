import type { Mutation } from "./mutation.js";

const storage = "packages/storage/src/node";
const tests = ["packages/d-engine/src/shared/handover.test.ts"];

/** Bugs in how processes hand a data directory over to each other. */
export const handoverMutations: readonly Mutation[] = [
  {
    name: "lock-taken-beside-its-holder",
    breaks: "a held directory lock is never taken",
    file: `${storage}/directory-lock.ts`,
    find: "if (name !== id) held ??=",
    replace: "if (name > id) held ??=",
    tests,
  },
  {
    name: "socket-named-before-it-listens",
    breaks: "a socket gets its name only once it accepts connections",
    file: `${storage}/named-socket.ts`,
    find: `await this.#listenFor(unfinished);
        await this.#system.files.rename(unfinished, this.pathOf(this.#name));`,
    replace: "await this.#listenFor(this.pathOf(this.#name));",
    tests,
  },
  {
    name: "late-close-removes-the-next-socket",
    breaks: "a closing host does not remove its successor's socket",
    file: "packages/server/src/local/host-socket.ts",
    find: "return this.#socket.close();",
    replace: "return this.removeName().then(() => this.#socket.close());",
    tests,
  },
  {
    name: "unfinished-socket-is-given-up",
    breaks: "a starting process retries if its unfinished socket was cleaned up",
    file: `${storage}/named-socket.ts`,
    find: "const attemptsMax = 20;",
    replace: "const attemptsMax = 1;",
    tests,
  },
  {
    name: "holder-written-in-two-steps",
    breaks: "a host killed during a heartbeat is replaced immediately",
    file: `${storage}/lock-heartbeat.ts`,
    find: `await files.writeFile(unfinished, text);
      await files.rename(unfinished, this.#path);`,
    replace: "await files.writeFile(this.#path, text);",
    tests,
  },
  {
    name: "member-guest-extends-by-marker",
    breaks: "a guest of a cluster member does not extend its locks while the next host loads",
    file: "packages/d-engine/src/shared/follow-takeovers.ts",
    find: "if (isTimeStopped()) election",
    replace: "election",
    tests: ["packages/d-engine/test/takeover-locks.test.ts"],
  },
  {
    name: "member-guest-extends-by-file",
    breaks: "a guest of a cluster member does not renew its locks in files",
    file: "packages/d-engine/src/shared/process-directories.ts",
    find: "takeover.allowsRenewalFiles && cannotLoseLeases()",
    replace: "takeover.allowsRenewalFiles",
    tests: ["packages/d-engine/test/takeover-locks.test.ts"],
  },
  {
    name: "starved-successor-costs-locks",
    breaks: "locks are kept while a living process is becoming the host",
    file: "packages/d-engine/src/shared/process-directories.ts",
    find: "takeover.allowsRenewalFiles && cannotLoseLeases()",
    replace: "false",
    tests: ["packages/d-engine/test/takeover-locks.test.ts"],
  },
  {
    name: "starved-successor-costs-calls",
    breaks: "calls wait while a living process is becoming the host",
    file: "packages/server/src/local/across-takeover.ts",
    find: "pausedUntilMs() > beforeMs",
    replace: "beforeMs === 0",
    tests: ["packages/d-engine/test/takeover-locks.test.ts"],
  },
  {
    name: "write-sent-to-silent-host",
    breaks: "a guest sends no write to a host that has been silent",
    file: "packages/server/src/local/frames/frame-connection.ts",
    find: "this.#calledMs - this.#heardMs > trustedMs",
    replace: "false",
    tests: ["packages/server/test/local/frames.test.ts"],
  },
  {
    name: "goodbye-before-results",
    breaks: "a closing host says goodbye only after answering the calls that it accepted",
    file: "packages/server/src/local/frames/served-frames.ts",
    find: " && this.#unanswered.size === 0",
    replace: "",
    tests: ["packages/server/test/local/frames.test.ts"],
  },
  {
    name: "repeatable-write-overtakes",
    breaks: "a repeatable write stays behind a write that waits for its session",
    file: "packages/server/src/local/host-connection.ts",
    find: " || this.#session.hasDelayedWrites",
    replace: "",
    tests: ["packages/d-engine/test/shared-writes.test.ts"],
  },
  {
    name: "queued-calls-ignore-takeover",
    breaks: "queued calls wait through a takeover too",
    file: "packages/node/src/clients/backpressure-queue.ts",
    find: "if (!call.hasOwnTimeout) call",
    replace: "if (false) call",
    tests: ["packages/server/src/local/call-queue.test.ts"],
  },
  {
    name: "guest-error-names-socket",
    breaks: "a guest's errors name the host's process",
    file: "packages/d-engine/src/shared/shared-engine.ts",
    find: "this.#election.explain(given)",
    replace: "given",
    tests: ["packages/d-engine/test/takeover-locks.test.ts"],
  },
];
