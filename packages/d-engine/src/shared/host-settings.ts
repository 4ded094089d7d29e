import type { EngineConfig } from "../embedded-engine.js";

/**
 * Every startup scans the unused part of two log segments for damage (rule: one-write-per-batch),
 * and callers wait for that scan during a takeover. The default segment size of 64 MiB would add
 * about 20 ms.
 */
const sharedSegmentBytes = 16 * 1024 * 1024;

/** Returns the host's settings, with small log segments unless the limits allow large entries. */
export function hostSettings<Config extends EngineConfig>(config: Config): Config {
  const { segmentBytes, requestBytesMax, keyBytesMax, valueBytesMax } = config;
  const isGiven = (segmentBytes ?? requestBytesMax ?? keyBytesMax ?? valueBytesMax) !== undefined;
  return isGiven ? config : { ...config, segmentBytes: sharedSegmentBytes };
}
