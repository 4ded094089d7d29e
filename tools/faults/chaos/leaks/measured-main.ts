import { serveCalls } from "@d-engine/harness/serve-calls";
import { MeasuredProcess } from "./measured-process.js";

const [name, config] = process.argv.slice(2);
process.on("disconnect", () => process.exit());
serveCalls([new MeasuredProcess(name!, JSON.parse(config!))]);
