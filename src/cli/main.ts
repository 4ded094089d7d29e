#!/usr/bin/env node
import { processIo } from "./cli-io.ts";
import { runCli } from "./run-cli.ts";

/** The exit code that Node.js uses for an unsettled top-level await. */
const UNSETTLED = 13;

// Set `exitCode` instead of calling `exit`, so that output is not truncated. Avoid top-level await,
// because this file is also built as CommonJS.
process.exitCode = UNSETTLED;
void runCli(process.argv.slice(2), processIo()).then((code) => {
  process.exitCode = code;
});
