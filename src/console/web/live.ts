import type { ClusterEvent, Sample } from "../api-types.ts";
import { readEvents } from "./event-source.ts";

const samplesKept = 600;
const retryMs = 2_000;

/** Follows the node's once-a-second status stream and tracks whether it is still connected. */
export class Live {
  samples: Sample[] = [];
  cluster: ClusterEvent | undefined;
  /** When the connection was lost, in Unix milliseconds. */
  lostSinceMs: number | undefined;
  readonly #changed: () => void;
  #open: AbortController | undefined;

  constructor(changed: () => void) {
    this.#changed = changed;
    // Disconnect while the tab is hidden: browsers allow only six connections per host.
    document.addEventListener("visibilitychange", () => this.#follow());
    this.#follow();
  }

  #follow(): void {
    this.#open?.abort();
    this.#open = undefined;
    if (document.hidden) return;
    this.#open = new AbortController();
    void this.#read(this.#open.signal);
  }

  async #read(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      // A console inside an application ends its streams regularly, to have the login checked.
      let isRenewed = false;
      const renew = (): void => {
        isRenewed = true;
      };
      // A console that cannot keep a response open asks to be polled.
      let isPolled = false;
      const poll = (): void => {
        isPolled = true;
      };
      try {
        await readEvents("overview", {}, { ...this.#listeners, renew, poll }, signal);
      } catch {
        // On any error, show that the connection is lost and retry.
      }
      if (signal.aborted) return;
      if (isRenewed) continue;
      this.lostSinceMs = isPolled ? undefined : (this.lostSinceMs ?? Date.now());
      this.#changed();
      await new Promise((resolve) => setTimeout(resolve, retryMs));
    }
  }

  readonly #listeners = {
    open: (): void => {
      this.lostSinceMs = undefined;
      this.#changed();
    },
    history: (samples: Sample[]): void => {
      this.samples = samples;
    },
    sample: (sample: Sample): void => {
      this.samples.push(sample);
      if (this.samples.length > samplesKept) this.samples.shift();
    },
    cluster: (event: ClusterEvent): void => {
      this.cluster = event;
      this.lostSinceMs = undefined;
      this.#changed();
    },
  };
}
