import { option, progress, runTool, UsageError } from "../../harness/index.ts";
import { EVERY_TARGET } from "./every-target.ts";
import { regressionsOf } from "./regressions.ts";
import { execute, fuzz } from "./run-target.ts";
import type { FuzzTarget } from "./target.ts";

/** Resolves to the number of findings. */
async function fuzzOne(target: FuzzTarget, seed: number, seconds: number): Promise<number> {
  const { name } = target;
  const { executions, taken, findings } = await fuzz(target, {
    seed,
    seconds,
    first: regressionsOf(name),
    onProgress: (inputs, found) => progress(`  ${name}: ${inputs} inputs, ${found} findings`),
  });
  const share = ((100 * taken) / executions).toFixed(1).padStart(5);
  console.log(
    `${name.padEnd(26)} ${String(executions).padStart(9)} inputs, ${share} % understood, ${findings.length} findings`,
  );
  for (const { problem, hex } of findings)
    console.log(`  ${problem}\n  npm run faults -- fuzz ${name} --input ${hex}`);
  return findings.length;
}

async function tryOne(target: FuzzTarget, input: Uint8Array): Promise<boolean> {
  await target.open?.();
  const outcome = await execute(target, input);
  await target.close?.();
  console.log(`${target.name}: ${outcome}`);
  return outcome === "taken" || outcome === "refused";
}

await runTool({
  name: "fuzz",
  about: `Feeds mutated input to the targets whose names start with NAME, or to all of them:

${EVERY_TARGET.map(({ name }) => `  ${name}`).join("\n")}`,
  positionals: "[NAME…]",
  options: {
    seconds: option.positive("total duration, split among the targets", 60),
    seed: option.seed("repeat a run's inputs"),
    input: option.text("HEX", "run one input, as printed by a finding, on one target"),
  },
  async main({ seconds, seed, input }, names) {
    const targets = EVERY_TARGET.filter(
      ({ name }) => names.length === 0 || names.some((wanted) => name.startsWith(wanted)),
    );
    if (targets.length === 0) throw new UsageError(`no target starts with ${names.join(" or ")}`);
    if (input !== undefined) {
      if (targets.length > 1) throw new UsageError("--input needs exactly one target");
      return await tryOne(targets[0]!, Buffer.from(input, "hex"));
    }
    let findings = 0;
    for (const target of targets) findings += await fuzzOne(target, seed, seconds / targets.length);
    return findings === 0;
  },
});
