import { rm } from "node:fs/promises";

export interface Round {
  readonly name: string;
  /** Holds the round's data and logs, and is kept if it fails. */
  readonly folder: string;
  /** The command that repeats the round. */
  readonly replay: string;
  run(): Promise<{ readonly summary: string; readonly failures: readonly string[] }>;
}

/** Runs one round after another, prints their reports, and resolves to whether all have passed. */
export async function playRounds(rounds: Iterable<Round>): Promise<boolean> {
  let [played, passed] = [0, 0];
  for (const { name, folder, replay, run } of rounds) {
    const { summary, failures } = await run();
    console.log(`${name}: ${summary}`);
    played++;
    if (failures.length === 0) {
      passed++;
      await rm(folder, { recursive: true });
    } else {
      for (const line of [...failures, `data and logs: ${folder}`, `replay: ${replay}`])
        console.log(`  ${line}`);
    }
  }
  console.log(`${passed} of ${played} rounds passed`);
  return passed === played;
}
