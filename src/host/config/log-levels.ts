/** A node's log levels, from least to most verbose. */
export const LOG_LEVELS = ["error", "warn", "info"] as const;

export type LogLevel = (typeof LOG_LEVELS)[number];
