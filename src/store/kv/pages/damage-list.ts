import { EngineError, isEngineError } from "../../../base/errors.ts";
import { DamagedPage, type KnownDamage, type PageSource } from "../../../raft/ports/page-store.ts";
import { type Address, endToProbe } from "./address.ts";

interface Finding {
  readonly error: DamagedPage;
  /** The file, offset and length, and the checksum of the damaged bytes if they can be read. */
  readonly numbers: readonly (number | undefined)[];
  /** The value of `#pass` when it was last read. */
  pass: number;
}

/** Further damage still fails its reads, but a write that needs it stops the node. */
export const FINDINGS_MAX = 4_096;
/** A start reads this many again. The scrub then finds the others. */
const encodedMax = 64;

/** The damaged pages and large values of one store (rule: damage-stays-reported). */
export class DamageList implements KnownDamage {
  count = 0;
  /** Grows with every change. */
  version = 0;
  isTolerated = (): boolean => true;
  onChange: (() => void) | undefined;
  readonly #source: () => PageSource;
  /** By file and offset. */
  readonly #files = new Map<number, Map<number, Finding>>();
  #pass = 0;

  constructor(source: () => PageSource) {
    this.#source = source;
  }

  get first(): DamagedPage | undefined {
    const [findings] = this.#files.values();
    return findings?.values().next().value?.error;
  }

  /** Records a finding, and returns the error for its reader. */
  add({ file, offset, length }: Address, cause: EngineError): DamagedPage {
    const error = new DamagedPage(cause.code, cause.message, { cause });
    const findings = this.#files.get(file) ?? new Map<number, Finding>();
    const known = findings.get(offset);
    if (known !== undefined) known.pass = this.#pass;
    else if (this.count < FINDINGS_MAX) {
      const numbers = [file, offset, length, this.#checksum({ file, offset, length, crc: 0 })];
      this.#files.set(file, findings.set(offset, { error, numbers, pass: this.#pass }));
      this.#changed(1);
    }
    return error;
  }

  /** @throws DamagedPage if the target of `address` is known to be damaged */
  check({ file, offset }: Address): void {
    const cause = this.#files.get(file)?.get(offset)?.error;
    if (cause !== undefined) throw new DamagedPage(cause.code, cause.message);
  }

  /** Whether a file from `first` to `last` has damage. */
  isInFiles(first: number, last: number): boolean {
    for (const file of this.#files.keys()) if (file >= first && file <= last) return true;
    return false;
  }

  /** Begins a scrub. The result forgets what no read has met since, which the store no longer uses. */
  beginPass(): () => void {
    const pass = ++this.#pass;
    return () => {
      let forgotten = 0;
      for (const [file, findings] of this.#files) {
        for (const [offset, finding] of findings) {
          if (finding.pass < pass && findings.delete(offset)) forgotten++;
        }
        if (findings.size === 0) this.#files.delete(file);
      }
      if (forgotten > 0) this.#changed(-forgotten);
    };
  }

  encode(): string | undefined {
    const all = [...this.#files.values()].flatMap((findings) => [...findings.values()]);
    const texts = all.slice(0, encodedMax).map(({ numbers }) => numbers.join(":"));
    return texts.join(" ") || undefined;
  }

  recall(encoded: string): void {
    for (const match of encoded.matchAll(/(\d+):(\d+):(\d+):(\d+)/g)) {
      const [file, offset, length, crc] = match.slice(1).map(Number);
      const address = { file, offset, length, crc } as Address;
      // After a repair or a restore, another file may have this number.
      if (this.#checksum(address) !== crc) continue;
      this.add(address, pageDamage(this.#source(), address, "its checksum does not match"));
    }
  }

  /** Returns `undefined` if the bytes cannot be read. A start or a scrub reports that by itself. */
  #checksum(address: Address): number | undefined {
    const source = this.#source();
    // The length may be damaged too, so the last byte must exist before it is trusted.
    const end = endToProbe(address);
    try {
      if (end !== undefined && !source.read(address.file, end, new Uint8Array(1))) return undefined;
      const bytes = new Uint8Array(address.length);
      return source.read(address.file, address.offset, bytes) ? source.crc32(bytes) : undefined;
    } catch (error) {
      if (isEngineError(error)) return undefined;
      throw error;
    }
  }

  #changed(by: number): void {
    this.count += by;
    this.version++;
    this.onChange?.();
  }
}

/** Returns whether `read`, which must change nothing, gets by without a damaged page. */
export function isReadable(read: () => unknown): boolean {
  try {
    read();
    return true;
  } catch (error) {
    if (error instanceof DamagedPage) return false;
    throw error;
  }
}

/** Returns the error for a stored page or value that cannot be used. */
export function pageDamage(source: PageSource, address: Address, what: string): EngineError {
  return new EngineError(
    "DATA_CORRUPTION",
    `${source.pathOf(address.file)} is damaged at byte ${address.offset}: ${what}; run ` +
      "'d-engine repair' to see which keys are affected and what can be done",
  );
}
