import type { Server } from "node:http";
import type { AppCleanup } from "./app-cleanup.ts";

/**
 * Closes an HTTP server on the application's behalf, without letting the application notice yet.
 *
 * Applications clean up when their server has closed. So its `close` event is held until their turn,
 * and their own `close` call succeeds although the server has already stopped listening.
 */
export class DrainingServer {
  /** Resolves when the last connection has ended. */
  readonly drained: Promise<void>;
  readonly #server: Server;
  #cleanup: AppCleanup | undefined;
  #isEventHeld = false;
  #isClosedByApp: boolean;

  constructor(server: Server) {
    const { close, emit } = server;
    this.#server = server;
    this.#isClosedByApp = !server.listening;
    this.drained = new Promise((resolve) => {
      server.emit = (name: string, ...args: unknown[]): boolean => {
        const deliver = (): boolean => Reflect.apply(emit, server, [name, ...args]);
        if (name !== "close") return deliver();
        resolve();
        this.#isEventHeld = this.#cleanup === undefined;
        this.#cleanup?.run(deliver);
        return true;
      };
    });
    if (!server.listening) return;
    server.close();
    server.close = (callback) => {
      server.close = close;
      this.#isClosedByApp = true;
      // A second `close` emits the event again, but would pass ERR_SERVER_NOT_RUNNING to the callback.
      return close.call(server, () => callback?.call(server));
    };
  }

  /** Lets the application see the server close from now on. */
  release(cleanup: AppCleanup): void {
    this.#cleanup = cleanup;
    if (this.#isClosedByApp) this.emitHeldEvent();
  }

  /** Emits `close`, unless the application's own `close` call has done so. */
  emitHeldEvent(): void {
    if (this.#isEventHeld) this.#server.emit("close");
  }
}
