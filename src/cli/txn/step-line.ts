import { Command, CommanderError } from "commander";
import type { EngineError } from "../../base/errors.ts";
import type { TxnStep } from "../../client/api/kv/txn-steps.ts";
import { withDashHint } from "../dash-hint.ts";
import { addKeyOptions, type KeyOptions, selectionOf } from "../key-options.ts";
import { addLifetimeOptions, type LifetimeOptions, lifetimeOf } from "../lifetime-options.ts";
import { addRangeShapeOptions, type RangeShapeOptions, rangeShapeOf } from "../range-options.ts";
import { inLine, scriptError } from "./script.ts";
import { wordsOf } from "./words.ts";

/** Parses one step, which uses the syntax of the `put`, `get` or `del` command. */
export function stepOfLine(text: string, line: number): TxnStep {
  const words = wordsOf(text, line);
  let step: TxnStep | undefined;
  const parser = stepParser((parsed) => {
    step = parsed;
  });
  try {
    inLine(line, () => parser.parse(words, { from: "user" }));
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    if (error.code === "commander.unknownCommand") throw noStep(line);
    const message = error.message.replace(/^error: /, "").replace(/\s+/g, " ");
    throw scriptError(line, withDashHint(message), error);
  }
  if (step === undefined) throw noStep(line);
  return step;
}

function noStep(line: number): EngineError {
  return scriptError(line, "a step must start with put, get or del");
}

function stepParser(take: (step: TxnStep) => void): Command {
  const parser = quiet(new Command("txn"));
  addLifetimeOptions(quiet(parser.command("put")).argument("<key>").argument("<value>")).action(
    (key: string, value: string, options: LifetimeOptions) =>
      take({ kind: "put", key, value, ...lifetimeOf(options) }),
  );
  addKeyOptions(addRangeShapeOptions(quiet(parser.command("get")).argument("<key>"))).action(
    (key: string, options: KeyOptions & RangeShapeOptions) =>
      take({ kind: "range", keys: selectionOf(key, options), ...rangeShapeOf(options) }),
  );
  addKeyOptions(quiet(parser.command("del").alias("delete")).argument("<key>")).action(
    (key: string, options: KeyOptions) => take({ kind: "delete", keys: selectionOf(key, options) }),
  );
  return parser;
}

/** Makes `command` throw its errors instead of printing them and exiting. */
function quiet(command: Command): Command {
  return command
    .exitOverride()
    .helpOption(false)
    .helpCommand(false)
    .configureOutput({ writeOut: () => undefined, writeErr: () => undefined });
}
