export type RedisTarget =
  | { readonly kind: "d-engine"; readonly dataDir: string }
  | { readonly kind: "valkey"; readonly port: number };

export type RedisRequest =
  | { readonly kind: "open"; readonly target: RedisTarget }
  /** From now on, answers each ping, and each last message of a round. */
  | { readonly kind: "serve" }
  /** Resolves to the median delay of a message, in microseconds. */
  | { readonly kind: "delay"; readonly durationMs: number }
  /** Resolves to the messages per second that reach every subscriber. */
  | { readonly kind: "fanOut"; readonly durationMs: number }
  /** Resolves to the pipelines per second. */
  | { readonly kind: "pipelines"; readonly durationMs: number };

export const SUBSCRIBERS = 10;
export const VALUE_BYTES = 100;
/** The messages that are published before the publisher waits for the subscribers. */
export const ROUND_MESSAGES = 1_000;
export const PIPELINE_SETS = 50;
