import { createRequire } from "node:module";
import { freeAddresses } from "@d-engine/harness";
import type { Opened } from "./open-target.js";

/** The subset of antietcd that we use. Its own type declarations refer to a missing export. */
interface AntiEtcd {
  start(): Promise<void>;
  stop(): Promise<void>;
  put(request: { readonly key: string; readonly value: string }): Promise<unknown>;
  range(request: { readonly key: string }): Promise<{ readonly kvs: readonly unknown[] }>;
}
type AntiEtcdClass = new (settings: object) => AntiEtcd;

/** Opens antietcd in its fastest setup: one node, in-process callers and no base64. */
export async function openAntietcd(file: string | undefined): Promise<Opened> {
  const AntiEtcdServer = createRequire(import.meta.url)("antietcd") as AntiEtcdClass;
  const [address] = await freeAddresses(1);
  const port = Number(address!.split(":")[1]);
  const settings = { ip: "127.0.0.1", port, use_base64: 0 };
  const server = new AntiEtcdServer(file === undefined ? settings : { ...settings, data: file });
  await server.start();
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
  let puts = 0;
  return {
    put: (key, value) => {
      // antietcd skips writes of unchanged values, so make each value unique.
      puts += 1;
      const mark = String(puts);
      return server.put({ key: text(key), value: mark + text(value).slice(mark.length) });
    },
    read: async (key) => {
      const { kvs } = await server.range({ key: text(key) });
      return kvs[0];
    },
    isRemote: false,
    leaderId: async () => undefined,
    close: () => server.stop(),
  };
}
