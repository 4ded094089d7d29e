import { isSameAddress } from "./member-place.js";

/** Addresses of one peer that are tried in turn. */
const addressesMax = 3;
/**
 * Attempts to connect before another address is tried. A peer that has just started announces itself a
 * moment before it listens, and one that stays away is called ever more rarely.
 */
const attemptsFirst = 3;
const attemptsMax = 10;

/**
 * Where one peer may be reached. Addresses are hints: what was said last is tried first, and what was said
 * before is tried again when the peer does not answer there. So a wrong hint does not make a peer
 * unreachable.
 */
export class PeerAddresses {
  /** The newest first. */
  #addresses: readonly string[];
  #at = 0;
  #attemptsLeft = attemptsFirst;
  #attempts = attemptsFirst;
  #announced: string | undefined;

  constructor(address: string) {
    this.#addresses = [address];
  }

  /** The one to connect to now. */
  get address(): string {
    return this.#addresses[this.#at]!;
  }

  /** The configuration names this address from now on. Returns whether the peer was called at another one. */
  configured(address: string): boolean {
    if (isSameAddress(address, this.address)) return false;
    const others = this.#addresses.filter((known) => !isSameAddress(known, address));
    this.#addresses = [address, ...others].slice(0, addressesMax);
    this.#at = 0;
    this.#attempts = attemptsFirst;
    this.#attemptsLeft = attemptsFirst;
    return true;
  }

  /**
   * The peer itself names this address. One that it has named before is no news, as it was tried: it counts
   * again where the peer did not answer elsewhere. Returns whether the peer was called at another one.
   */
  announced(address: string, isReached: boolean): boolean {
    const isNews = this.#announced === undefined || !isSameAddress(address, this.#announced);
    this.#announced = address;
    const hasFailed = this.#attemptsLeft < this.#attempts;
    return (isNews || (!isReached && hasFailed)) && this.configured(address);
  }

  /** The peer did not answer. Returns whether it is to be called at another address now. */
  failed(): boolean {
    this.#attemptsLeft -= 1;
    if (this.#attemptsLeft > 0) return false;
    this.#attempts = Math.min(this.#attempts + 1, attemptsMax);
    this.#attemptsLeft = this.#attempts;
    this.#at = (this.#at + 1) % this.#addresses.length;
    return this.#addresses.length > 1;
  }
}
