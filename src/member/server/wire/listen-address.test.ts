import type { NetworkInterfaceInfo } from "node:os";
import { expect, it } from "vitest";
import { usableListenAddress } from "./listen-address.ts";

it.each([
  { listen: "[::]:9081", families: ["IPv4", "IPv6"], usable: "[::]:9081" },
  { listen: "[::]:9081", families: ["IPv4"], usable: "0.0.0.0:9081" },
  { listen: "[::1]:9081", families: ["IPv4"], usable: "[::1]:9081" },
])(
  "listens on $usable when asked for $listen and the available address families are $families",
  ({ listen, families, usable }) => {
    const lo = families.map((family) => ({ family }) as NetworkInterfaceInfo);
    expect(usableListenAddress(listen, () => ({ lo }))).toBe(usable);
  },
);
