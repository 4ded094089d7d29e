/**
 * The subset of `AbortSignal` that the driver needs. A caller with thousands of calls in flight can
 * supply a cheaper implementation.
 */
export interface CancelSignal {
  readonly aborted: boolean;
  readonly reason: unknown;
  throwIfAborted(): void;
  addEventListener(type: "abort", listener: () => void): void;
  removeEventListener(type: "abort", listener: () => void): void;
}
