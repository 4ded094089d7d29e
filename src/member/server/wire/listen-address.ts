import { networkInterfaces } from "node:os";

/**
 * `[::]` accepts IPv4 and IPv6 connections. On a machine where IPv6 is disabled it becomes `0.0.0.0`,
 * so that one configuration works everywhere. Other addresses are returned unchanged.
 * @internal
 */
export function usableListenAddress(listen: string, interfaces = networkInterfaces): string {
  if (!listen.startsWith("[::]:")) return listen;
  const hasIpv6 = Object.values(interfaces()).some((addresses) =>
    addresses?.some(({ family }) => family === "IPv6"),
  );
  return hasIpv6 ? listen : listen.replace("[::]", "0.0.0.0");
}
