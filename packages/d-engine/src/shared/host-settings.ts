import type { EngineConfig } from "../embedded-engine.js";

/**
 * Every start searches the unused part of two segments for signs of damage (rule R8), and a takeover is a
 * start that callers wait for. With the usual 64 MiB that search takes about 20 ms longer.
 */
const sharedSegmentBytes = 16 * 1024 * 1024;

/** The settings of a host. Its segments are small, unless the settings given may ask for large entries. */
export function hostSettings<Config extends EngineConfig>(config: Config): Config {
  const { segmentBytes, requestBytesMax, keyBytesMax, valueBytesMax } = config;
  const isGiven = (segmentBytes ?? requestBytesMax ?? keyBytesMax ?? valueBytesMax) !== undefined;
  return isGiven ? config : { ...config, segmentBytes: sharedSegmentBytes };
}
