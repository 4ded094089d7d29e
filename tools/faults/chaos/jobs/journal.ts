import { closeSync, fstatSync, openSync, readSync, writeSync } from "node:fs";
import { join } from "node:path";
import { machineMs, parseObject } from "../../../harness/index.ts";

/** The stored form of a finished job, compared with the plan by the process that has read it. */
export type Finished =
  | { readonly state: "gone" }
  | {
      readonly state: "completed" | "failed";
      /** How often the job was claimed. */
      readonly claims: number;
      readonly result: "returned" | "dropped" | "other";
      /** `cut` is the handler's error, cut as only a full store may cut it. */
      readonly error: "thrown" | "cut" | "other";
      readonly hasItsData: boolean;
      readonly resultText: string;
      readonly errorText: string;
    };

export type Event =
  | { readonly kind: "adding"; readonly jobs: readonly string[] }
  | { readonly kind: "added"; readonly job: string; readonly id: string }
  | {
      readonly kind: "notAdded";
      readonly job: string;
      readonly code: string;
      readonly message: string;
      /** False if the job may have been added all the same. */
      readonly isRefused: boolean;
    }
  | {
      readonly kind: "started";
      readonly job: string;
      readonly id: string;
      /** The number of this attempt, and of this claim. BullMQ's stalls count only as claims. */
      readonly attempt: number;
      readonly claim: number;
    }
  | { readonly kind: "returned" | "threw"; readonly job: string; readonly claim: number }
  | { readonly kind: "seen"; readonly job: string; readonly stored: Finished }
  /** The process has started its worker. */
  | { readonly kind: "working"; readonly slots: number }
  | { readonly kind: "killing" | "killed"; readonly victim: number }
  /** The store has refused a small write. */
  | { readonly kind: "full" }
  /** A figure for the summary. */
  | { readonly kind: "noted"; readonly message: string }
  /** An error that breaks no rule by itself, such as one that a worker has reported. */
  | { readonly kind: "reported"; readonly code: string; readonly message: string }
  | { readonly kind: "violation"; readonly rule: string; readonly message: string };

export type Stamped<Written> = Written & { readonly pid: number; readonly atMs: number };
export type Entry = Stamped<Event>;

/**
 * A file of JSON lines to which all processes of a round append. An event is written before the
 * process continues, so the file has the true order of events, and a kill loses none.
 */
export class Journal<Written extends object = Event> implements Disposable {
  readonly #file: number;
  #readBytes = 0;

  constructor(folder: string) {
    this.#file = openSync(join(folder, "journal.jsonl"), "a+");
  }

  write(event: Written): void {
    const entry = { ...event, pid: process.pid, atMs: Math.round(machineMs()) };
    // A kill can cut a write at a page boundary. The first line break keeps the next entry whole.
    writeSync(this.#file, `\n${JSON.stringify(entry)}\n`);
  }

  /** Returns the entries since the last call. */
  read(): Stamped<Written>[] {
    const buffer = Buffer.alloc(fstatSync(this.#file).size - this.#readBytes);
    const read = buffer.subarray(
      0,
      readSync(this.#file, buffer, 0, buffer.length, this.#readBytes),
    );
    const whole = read.subarray(0, read.lastIndexOf("\n") + 1);
    this.#readBytes += whole.length;
    const lines = whole.toString().split("\n").filter(Boolean);
    return lines.flatMap((line) => (parseObject(line) as Stamped<Written> | undefined) ?? []);
  }

  [Symbol.dispose](): void {
    closeSync(this.#file);
  }
}
