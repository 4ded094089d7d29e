import type { Mutation } from "./mutation.js";

const storage = "packages/storage/src/node";
const tests = ["packages/d-engine/src/shared/handover.test.ts"];

/** Bugs in how processes hand a data directory over to each other. */
export const handoverMutations: readonly Mutation[] = [
  {
    name: "lock-taken-beside-its-holder",
    breaks: "S1: who finds that the lock is held does not take it",
    file: `${storage}/directory-lock.ts`,
    find: "if (name !== id) held ??=",
    replace: "if (name > id) held ??=",
    tests,
  },
  {
    name: "socket-named-before-it-listens",
    breaks: "S3: a name in the lock directory is there from the first accepted connection on",
    file: `${storage}/named-socket.ts`,
    find: `await this.#listenFor(unfinished);
        await this.#system.files.rename(unfinished, this.pathOf(this.#name));`,
    replace: "await this.#listenFor(this.pathOf(this.#name));",
    tests,
  },
  {
    name: "late-close-removes-the-next-socket",
    breaks: "S3: a host that closes late leaves the socket of its successor alone",
    file: "packages/server/src/local/host-socket.ts",
    find: "return this.#socket.close();",
    replace: "return this.removeName().then(() => this.#socket.close());",
    tests,
  },
  {
    name: "unfinished-socket-is-given-up",
    breaks: "who starts while another takes the lock goes on when that has cleared away its socket",
    file: `${storage}/named-socket.ts`,
    find: "const attemptsMax = 20;",
    replace: "const attemptsMax = 1;",
    tests,
  },
  {
    name: "holder-written-in-two-steps",
    breaks: "a host that is killed while it shows that it lives is followed at once",
    file: `${storage}/lock-heartbeat.ts`,
    find: `await files.writeFile(unfinished, text);
      await files.rename(unfinished, this.#path);`,
    replace: "await files.writeFile(this.#path, text);",
    tests,
  },
];
