import type { AppProcess, Result } from "../app-process.ts";
import type { Scene } from "../scene.ts";

const names = ["chat/a", "chat/b"];

interface Message {
  readonly id: number;
  readonly name: string;
  readonly process: AppProcess;
  /** The place of the call among all that this workload does. */
  readonly step: number;
  outcome: Result<unknown>["outcome"];
}

interface Listener {
  readonly process: AppProcess;
  /** A name, or the prefix of all. */
  readonly name: string;
  readonly step: number;
  readonly events: { readonly step: number; readonly id: number | "missed" }[];
  isOpen: boolean;
}

/** Publishes and subscribes, and checks that no message is repeated, reordered or lost in silence. */
export class Channels {
  readonly #scene: Scene;
  readonly #messages: Message[] = [];
  readonly #listeners: Listener[] = [];
  #steps = 0;

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  async run(process: AppProcess): Promise<void> {
    if (process.library.channel === undefined) return;
    await Promise.all([this.#subscribe(process), this.#subscribe(process), this.#publish(process)]);
  }

  /** Says which subscriber has yet to hear of an acknowledged message. */
  get unfinished(): string | undefined {
    for (const listener of this.#listeners) {
      if (!listener.isOpen || !listener.process.mustWork) continue;
      const [lost] = this.#silentGaps(listener, true);
      if (lost !== undefined) return `${listener.process.name} has not heard of message ${lost.id}`;
    }
    return undefined;
  }

  check(): void {
    const scene = this.#scene;
    for (const listener of this.#listeners) {
      const latest = new Map<AppProcess, number>();
      const got = new Set<number>();
      for (const { id } of listener.events) {
        scene.count(id === "missed" ? "gaps in channels" : "messages received");
        if (id === "missed") continue;
        const { process, outcome, name } = this.#messages[id]!;
        const what = `${listener.process.name} got message ${id}`;
        if (got.has(id)) scene.report("once", `${what} twice`);
        else if (id < (latest.get(process) ?? 0))
          scene.report("order", `${what} after a later one`);
        if (outcome === "rejected") scene.report("once", `${what}, which was refused`);
        if (!name.startsWith(listener.name)) scene.report("once", `${what} of another channel`);
        got.add(id);
        latest.set(process, id);
      }
      for (const { id } of this.#silentGaps(listener, false))
        scene.report("freshness", `${listener.process.name} missed message ${id} in silence`);
    }
  }

  /**
   * Returns the messages that were due, and for which neither they nor a later `missed` arrived before
   * their publisher's next one. Unless `countsTail` is set, that next one must have arrived.
   */
  #silentGaps({ name, step, events }: Listener, countsTail: boolean): Message[] {
    const got = new Set(events.map(({ id }) => id));
    return this.#messages.filter((message) => {
      const isDue = message.outcome === "done" && message.step > step;
      if (!isDue || !message.name.startsWith(name) || got.has(message.id)) return false;
      for (const { id, step } of events) {
        if (step < message.step) continue;
        if (id === "missed") return false;
        if (id > message.id && this.#messages[id]!.process === message.process) return !countsTail;
      }
      return countsTail;
    });
  }

  async #publish(process: AppProcess): Promise<void> {
    const { random } = process.system;
    while (await process.idle(3_000)) {
      let pauseMs = random.logUniform(0.2, 5);
      do {
        for (let left = random.between(1, 3); left > 0; left--) void this.#send(process);
        await process.sleep(pauseMs);
        pauseMs *= random.uniform(1, 4);
      } while (process.isActive && process.nowMs < this.#scene.busyUntilMs);
    }
  }

  async #send(process: AppProcess): Promise<void> {
    const { random } = process.system;
    const [id, name] = [this.#messages.length, random.pick(names)];
    const message: Message = { id, name, process, step: ++this.#steps, outcome: "unknown" };
    this.#messages.push(message);
    const timeoutMs = random.chance(0.05) ? Math.ceil(random.logUniform(0.5, 2_000)) : undefined;
    const options = timeoutMs === undefined ? undefined : { timeoutMs };
    const call = process.library.channel(process.client, name).publish(id, options);
    const mayFail = () => options !== undefined;
    process.note(`publishes message ${id}`);
    message.outcome = (await process.attempt(`message ${id}`, call, { mayFail })).outcome;
    process.note(`message ${id} is ${message.outcome}`);
  }

  /** Keeps one subscription open, and now and then replaces it. */
  async #subscribe(process: AppProcess): Promise<void> {
    const { random } = process.system;
    do {
      const name = random.pick([...names, "chat/"]);
      const channel = process.library.channel<number>(process.client, name);
      const call = channel.subscribe({ prefix: name === "chat/" });
      const { value: subscription } = await process.attempt("subscribe", call);
      if (subscription === undefined) continue;
      const listener: Listener = { process, name, step: ++this.#steps, events: [], isOpen: true };
      this.#listeners.push(listener);
      const eventsMax = random.chance(0.5) ? random.between(1, 20) : Number.POSITIVE_INFINITY;
      for await (const event of subscription) {
        const id = event.kind === "missed" ? "missed" : event.value;
        process.note(`hears ${id} on ${name}`);
        if (listener.events.push({ step: ++this.#steps, id }) >= eventsMax) {
          listener.isOpen = false;
          break;
        }
      }
      if (listener.isOpen && process.mustWork)
        this.#scene.report("progress", `a subscription of ${process.name} has ended`);
    } while (process.isActive && (await process.idle(200)));
  }
}
