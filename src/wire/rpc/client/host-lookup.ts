import dns, { type LookupAddress } from "node:dns";
import type { LookupFunction } from "node:net";
import { realTime } from "../../../base/timing/real-time.ts";

type Found = LookupAddress | LookupAddress[];

/** How long a lookup may take before the previous result is used. */
const slowMs = 250;
/** The names that were resolved longest ago are forgotten. */
const namesMax = 256;
const previous = new Map<string, Found>();

/**
 * Resolves a host name for each connection. Lookups need the thread pool of Node.js, which the
 * application may have filled, so a slow one gives way to the previous result (rule: own-threads).
 * Uses `dns.promises.lookup` like the gRPC library, since some programs patch it.
 */
export const lookup: LookupFunction = (name, options, done) => {
  const key = `${name} ${options.family} ${options.all}`;
  const known = previous.get(key);
  const result = new Promise<Found>((resolve, reject) => {
    const timer = known && realTime.setTimeout(() => resolve(known), slowMs).unref();
    dns.promises
      .lookup(name, options)
      .finally(() => {
        realTime.clearTimeout(timer);
        previous.delete(key);
      })
      .then((found) => {
        previous.set(key, found);
        if (previous.size > namesMax) previous.delete(previous.keys().next().value!);
        resolve(found);
      }, reject);
  });
  result.then(
    (found) => {
      if (Array.isArray(found)) done(null, found);
      else done(null, found.address, found.family);
    },
    (error: NodeJS.ErrnoException) => done(error, []),
  );
};
