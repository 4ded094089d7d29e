export { Prng } from "@d-engine/simulator/internal";
export { CLI, cliOf, ROOT } from "./checkout.js";
export { freeAddresses, freePort, freePorts } from "./free-ports.js";
export { eachLine, parseObject } from "./lines.js";
export { type NodeExit, NodeProcess, type NodeProcessOptions } from "./node-process.js";
export { removeInUse } from "./remove-in-use.js";
export { spawnScript } from "./spawn-script.js";
