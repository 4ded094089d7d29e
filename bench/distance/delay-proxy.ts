import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";

/** A TCP proxy that adds latency without limiting bandwidth. */
export interface DelayProxy extends AsyncDisposable {
  /** The address that clients connect to. */
  readonly address: string;
  /** Added round-trip time. Change it only while no data is in flight. */
  roundTripMs: number;
}

/** Starts a proxy to `target` (`host:port`), initially with no delay. */
export async function delayProxy(target: string): Promise<DelayProxy> {
  const sockets = new Set<Socket>();
  const [host = "", port] = target.split(":");
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (near) => {
    const far = connect({ port: Number(port), host, noDelay: true, allowHalfOpen: true });
    for (const socket of [near, far]) {
      sockets.add(socket);
      socket.once("close", () => {
        sockets.delete(socket);
        for (const other of [near, far]) other.destroy();
      });
      socket.on("error", () => undefined);
    }
    delayed(near, far, way);
    delayed(far, near, way);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const bound = server.address();
  if (bound === null || typeof bound === "string")
    throw new Error("the proxy did not get a TCP port");
  const way: DelayProxy = {
    address: `127.0.0.1:${bound.port}`,
    roundTripMs: 0,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
  return way;
}

function delayed(from: Socket, to: Socket, way: DelayProxy): void {
  // Equal delays preserve order. With no delay, skip the timer and its overhead.
  const later = (pass: () => void): void => {
    if (way.roundTripMs === 0) pass();
    else setTimeout(pass, way.roundTripMs / 2);
  };
  from.on("data", (bytes) => later(() => void to.write(bytes)));
  from.on("end", () => later(() => to.end()));
}
