import type { Socket } from "node:net";
import { sleep } from "../../../base/timing/sleep.ts";
import { errnoOf, isResourceShortage } from "../storage-errors.ts";
import type { LocalSystem } from "./local-system.ts";
import { isRefusal, talkTo } from "./socket-path.ts";

/** The state of a lock socket's owner. */
export type OwnerStatus =
  /** The connection was refused; see `refusalProvesDeath`. */
  | { readonly kind: "refused" }
  | { readonly kind: "absent" }
  /** The owner is alive, or may be. `pid` is `undefined` if the owner did not respond. */
  | { readonly kind: "alive"; readonly pid: number | undefined; readonly saidHeld: boolean };

export interface Inquiry {
  /** Whether to wait until the owner has either taken the lock or withdrawn. */
  readonly awaitsDecision: boolean;
  /**
   * Whether to ask a short-lived holder, such as a CLI command, to yield, and wait until it has.
   */
  readonly evicts: boolean;
}

const responseMs = 1_000;
const decisionMs = 5_000;
/**
 * How long to wait for a CLI command to yield the lock. Most close their engine within seconds, but
 * `repair` finishes its work first.
 */
const yieldMs = 60_000;
const responseCharsMax = 64;
const hangUpsMax = 5;
const hangUpDelayMs = 10;

const silent: OwnerStatus = { kind: "alive", pid: undefined, saidHeld: false };

/**
 * Asks the owner of a lock socket for its state. An owner that does not respond counts as alive.
 *
 * A closed connection proves nothing: libuv accepts and closes connections while its process is out
 * of descriptors. So we connect again. By then, the socket of an owner that withdrew is gone, and
 * that of a dead owner refuses the connection.
 */
export async function askOwner(
  path: string,
  inquiry: Inquiry,
  system: LocalSystem,
): Promise<OwnerStatus> {
  for (let hangUps = 0; hangUps < hangUpsMax; hangUps++) {
    if (hangUps > 1) await sleep(system.clock, hangUpDelayMs);
    const status = await talkTo(path, system, (socket) => listen(socket, inquiry, system));
    if (status !== "hungUp") return status;
  }
  return silent;
}

function listen(
  socket: Socket,
  { awaitsDecision, evicts }: Inquiry,
  { clock }: LocalSystem,
): Promise<OwnerStatus | "hungUp"> {
  return new Promise((resolve, reject) => {
    let received = "";
    let isYielding = false;
    const close = (): void => {
      timer.cancel();
      socket.removeAllListeners();
      // We already have the response, so ignore late errors.
      socket.on("error", () => undefined);
      socket.destroy();
    };
    const finish = (status: OwnerStatus | "hungUp"): void => {
      close();
      resolve(status);
    };
    const finishAlive = (): void => {
      const pid = /^(\d+)\n/.exec(received)?.[1];
      if (pid === undefined) finish(silent);
      else finish({ kind: "alive", pid: Number(pid), saidHeld: received.includes("held\n") });
    };
    let timer = clock.setTimer(awaitsDecision ? decisionMs : responseMs, finishAlive);
    socket.setEncoding("latin1");
    socket.on("data", (text: string) => {
      if (isYielding) return;
      received += text;
      if (evicts && received.includes("\ntemporary\n")) {
        isYielding = true;
        timer.cancel();
        timer = clock.setTimer(yieldMs, finishAlive);
        socket.write("yield\n");
      } else if (
        received.includes(awaitsDecision ? "held\n" : "\n") ||
        received.length > responseCharsMax
      ) {
        finishAlive();
      }
    });
    socket.on("end", () => finish("hungUp"));
    socket.on("error", (error) => {
      const errno = errnoOf(error);
      if (isResourceShortage(error)) {
        close();
        reject(error);
      } else if (errno === "ENOENT") finish({ kind: "absent" });
      else if (isRefusal(error)) finish({ kind: "refused" });
      else if (errno === "ECONNRESET" || errno === "EPIPE") finish("hungUp");
      else finish(silent);
    });
  });
}
