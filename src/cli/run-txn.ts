import { assertNever } from "../base/invariant.ts";
import type { KeyRange } from "../client/api/kv/range.ts";
import type { Txn, TxnResult } from "../client/api/kv/txn.ts";
import { hasEntries, type TxnBranch, type TxnStepResult } from "../client/api/kv/txn-steps.ts";
import type { KeyRecord } from "../client/api/watch-types.ts";
import type { RemoteClient } from "../client/remote/remote-client.ts";
import type { CliIo } from "./cli-io.ts";
import { EXIT, type ExitCode } from "./exit-codes.ts";
import { readInputText } from "./read-input.ts";
import { jsonRange, recordLine } from "./record-output.ts";
import { type RemoteOptions, withClient } from "./remote-options.ts";
import { readScript } from "./txn/read-script.ts";
import { inLine, type ScriptPart } from "./txn/script.ts";

export type TxnCommandOptions = RemoteOptions;

/** Runs a transaction script and prints the result of each step. */
export async function runTxn(
  file: string,
  options: TxnCommandOptions,
  io: CliIo,
): Promise<ExitCode> {
  const parts = readScript(await readInputText(file, "the script", io));
  const result = await withClient(options, (client) => built(client, parts).commit());
  if (options.json) io.out(`${JSON.stringify(jsonResult(result))}\n`);
  else printResult(result, io);
  if (hasUnreadStep(result)) {
    const what = "a get step's keys exceed the 1 MiB that a transaction returns";
    io.err(`d-engine: the transaction was applied, but ${what}; read them with d-engine get`);
  }
  return result.succeeded ? EXIT.ok : EXIT.negative;
}

function built(client: RemoteClient, parts: readonly ScriptPart[]): Txn {
  let txn = client.txn();
  for (const part of parts) {
    txn = inLine(part.line, () => {
      if (part.part === "if") return txn.if(part.condition);
      return part.part === "then" ? txn.then(part.step) : txn.else(part.step);
    });
  }
  return txn;
}

/** Returns `undefined` if the step's keys exist, but none of them could be returned. */
function entriesOf(step: KeyRange): readonly KeyRecord[] | undefined {
  // The error that `entries` throws would cast doubt on a transaction that was applied.
  return hasEntries(step) ? step.entries : undefined;
}

function hasUnreadStep({ results }: TxnBranch): boolean {
  return results.some((step) =>
    step.kind === "txn" ? hasUnreadStep(step) : step.kind === "range" && !entriesOf(step),
  );
}

function printResult(result: TxnResult, io: CliIo): void {
  const held = result.succeeded ? "held" : "did not hold";
  io.out(`comparisons ${held}, revision ${result.revision}\n`);
  printBranch(result, "", io);
}

function printBranch({ results }: TxnBranch, indent: string, io: CliIo): void {
  for (const result of results) {
    switch (result.kind) {
      case "put":
        io.out(`${indent}put: ok\n`);
        break;
      case "delete":
        io.out(`${indent}del: ${result.deleted} deleted\n`);
        break;
      case "range": {
        const entries = entriesOf(result) ?? [];
        io.out(`${indent}get: ${entries.length} of ${result.count}\n`);
        for (const record of entries) io.out(`${indent}  ${recordLine(record, false)}`);
        break;
      }
      case "txn":
        io.out(`${indent}txn: comparisons ${result.succeeded ? "held" : "did not hold"}\n`);
        printBranch(result, `${indent}  `, io);
        break;
      default:
        assertNever(result);
    }
  }
}

function jsonResult({ succeeded, revision, results }: TxnResult): object {
  return { succeeded, revision, results: results.map(jsonStep) };
}

function jsonStep(result: TxnStepResult): object {
  const { kind } = result;
  if (kind === "range") {
    if (entriesOf(result)) return { kind, ...jsonRange(result, false) };
    // An empty list would be taken for missing keys.
    return { kind, revision: result.revision, count: result.count, more: true, entries: null };
  }
  if (kind !== "txn") return result;
  return { kind, succeeded: result.succeeded, results: result.results.map(jsonStep) };
}
