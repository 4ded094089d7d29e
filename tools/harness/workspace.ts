/**
 * The workspace build of the engine, for benchmarks that count its internal steps or profile it by
 * module. Elsewhere in `bench` and `tools/faults`, `d-engine` resolves to `lib/`.
 */
export { EmbeddedEngine } from "d-engine";
