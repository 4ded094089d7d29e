import { expect, it } from "vitest";
import { KvStore } from "../../../store/kv/kv-store.ts";
import { listKeys } from "./list-keys.ts";

it("ends a page of keys after 64 MiB of values", () => {
  const store = new KvStore();
  const value = new Uint8Array(2 ** 20);
  for (let at = 0; at < 70; at++) store.set(`k${at}`, value, 0, value.length);
  store.commit();
  const all = { prefix: new Uint8Array(0), after: new Uint8Array(0), consistency: undefined };
  const request = { ...all, limit: 100, recursive: true, hideInternal: false, exact: false };
  const { entries, more } = listKeys(store.present(), request, { clusterMs: 0, wallMs: 0 });
  expect([entries.length, more]).toEqual([64, true]);
});
