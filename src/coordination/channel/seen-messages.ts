import type { ChannelMessage } from "../../wire/codec/channel.ts";

/** Remembers the latest message of the most recent publishers, to recognize one that is sent again. */
export class SeenMessages {
  readonly #publishersMax: number;
  #recent = new Map<number, number>();
  #older = new Map<number, number>();
  #hasForgotten = false;

  constructor(publishersMax = 5_000) {
    this.#publishersMax = publishersMax;
  }

  /** Records the message, and returns whether this process has received it before. */
  add({ publisher, sequence, isRepeat }: ChannelMessage): "new" | "seen" | "unknown" {
    if (isRepeat) {
      const last = this.#recent.get(publisher) ?? this.#older.get(publisher);
      if (last !== undefined && sequence <= last) return "seen";
      if (last === undefined && this.#hasForgotten) return "unknown";
    }
    if (this.#recent.set(publisher, sequence).size >= this.#publishersMax) {
      this.#hasForgotten ||= this.#older.size > 0;
      this.#older = this.#recent;
      this.#recent = new Map();
    }
    return "new";
  }
}
