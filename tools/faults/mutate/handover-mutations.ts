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
];
