import { ANONYMOUS } from "../../kv-node/caller.ts";
import { CarriedCall } from "../carried-call.ts";

/** A fake call that records what the caller would have received. */
export class RecordedCall extends CarriedCall {
  readonly path = "/test.Service/Method";
  readonly caller = ANONYMOUS;
  readonly authority = "";
  readonly connection = "1";
  readonly headers = { get: () => [] };
  /** Sent messages as text, interleaved with lifecycle events. */
  readonly told: string[] = [];
  /** The `taken` callback of each sent message. */
  readonly taken: (() => void)[] = [];

  greet(): void {
    this.told.push("headers");
  }

  setPaused(): void {
    // Nothing to pause, because tests deliver messages by hand.
  }

  protected write(message: Uint8Array, taken: () => void = () => undefined): void {
    this.told.push(Buffer.from(message).toString());
    this.taken.push(taken);
  }

  protected finish(error: unknown): void {
    this.told.push(error instanceof Error ? `ended: ${error.message}` : "ended");
  }

  protected abandon(): void {
    this.told.push("dropped");
  }
}
