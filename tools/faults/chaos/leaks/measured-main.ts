import { serveCalls } from "../../../harness/serve-calls.ts";
import { MeasuredProcess } from "./measured-process.ts";

const [name, config] = process.argv.slice(2);
process.on("disconnect", () => process.exit());
serveCalls([new MeasuredProcess(name!, JSON.parse(config!))]);
