/** The declarations of a small sample package, before any change. */
export const SAMPLE = `
export interface PutOptions { readonly ttlMs?: number; readonly label: string }
export interface PutResult { readonly revision: number; readonly previous: string | undefined }
interface Bounds { readonly keysMax?: number; readonly bytesMax?: number }
export declare class Client {
  #private;
  static open(path: string): Client;
  constructor(path: string, bounds?: Bounds);
  readonly size: number;
  get state(): "open" | "closed";
  put(key: string, options?: PutOptions): Promise<PutResult>;
  map<T>(change: (value: string) => T): T[];
}
export interface Storage {
  write(bytes: Uint8Array, at: number): Promise<void>;
  close?(): void;
}
export type Step = { readonly put: string; readonly ttlMs?: number } | { readonly pauseMs: number };
export declare function run(storage: Storage, steps?: readonly Step[]): Client;
export declare function isClient(value: unknown): value is Client;
export declare const BOUNDS: { readonly keys: 10 };
export {};
`;

/** A text replacement in the sample. */
type Change = readonly [title: string, from: string, to: string];

/** Breaking changes. The last column is the name that the checker must report. */
export const BREAKS: readonly (readonly [...Change, name: string])[] = [
  ["a removed function", "export declare function run", "declare function run", "run"],
  ["a removed type", "export interface PutResult", "interface PutResult", "PutResult"],
  ["a renamed method", "  put(", "  write(", "Client.put"],
  ["a renamed property", "size:", "length:", "Client.size"],
  ["a renamed accessor", "get state()", "get phase()", "Client.state"],
  ["a renamed static method", "static open", "static start", "Client.open"],
  ["a private constructor", "  constructor", "  private constructor", "Client"],
  ["a new required parameter", "put(key: string", "put(key: string, value: string", "Client.put"],
  ["a parameter that becomes required", "steps?: readonly Step[]", "steps: readonly Step[]", "run"],
  ["a removed parameter", ", steps?: readonly Step[]", "", "run"],
  ["a narrower parameter", "key: string", 'key: "a" | "b"', "Client.put"],
  ["a removed option", "ttlMs?: number; readonly label", "label", "PutOptions.ttlMs"],
  ["a removed option of an unnamed type", "; readonly bytesMax?: number", "", "Client"],
  ["a removed option of a union", "; readonly ttlMs?: number } |", " } |", "Step"],
  ["a narrower option", "label: string", 'label: "a"', "PutOptions.label"],
  ["a new required option", "label: string", "label: string; readonly owner: string", "PutOptions"],
  ["a new required method on an interface", "  close?()", "  sync(): void; close?()", "Storage"],
  [
    "an interface method with a different parameter type",
    "bytes: Uint8Array",
    "bytes: string",
    "Storage.write",
  ],
  [
    "an interface method with a wider parameter type",
    "bytes: Uint8Array",
    "bytes: Uint8Array | string",
    "Storage.write",
  ],
  [
    "a different return type",
    "readonly Step[]): Client",
    "readonly Step[]): Promise<Client>",
    "run",
  ],
  ["a different property type", "size: number", "size: bigint", "Client.size"],
  ["a removed field of a result", "readonly revision: number; ", "", "PutResult.revision"],
  [
    "a result field that becomes optional",
    "revision: number",
    "revision?: number",
    "PutResult.revision",
  ],
  ["different type parameters", "map<T>(", "map<T, U>(", "Client.map"],
  ["a type guard that no longer narrows", "value is Client", "boolean", "isClient"],
  ["a removed field of a constant", "keys: 10", "bytes: 10", "BOUNDS"],
];

/** Compatible changes, after which all programs still compile. */
export const ADDITIONS: readonly Change[] = [
  ["no change", "", ""],
  ["a new option", "readonly label", "readonly owner?: string; readonly label"],
  ["a new export", "export declare const", "export declare const A: 1;\nexport declare const"],
  ["a new method of a class", "  put(", "  get(key: string): string;\n  put("],
  ["a new optional parameter", "options?: PutOptions", "options?: PutOptions, more?: string"],
  ["a wider parameter", "key: string", "key: string | Uint8Array"],
  ["a wider option", "label: string", "label: string | number"],
  ["an option that is no longer required", "readonly label", "readonly label?"],
  ["a new field of a result", "readonly revision", "readonly term: number; readonly revision"],
  ["a narrower result", "previous: string | undefined", "previous: string"],
  ["a new optional method on an interface", "  close?()", "  sync?(): void; close?()"],
  ["a different value of a constant", "keys: 10", "keys: 20"],
];
