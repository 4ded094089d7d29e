import { isSameAddress } from "./member-place.ts";

/** Maximum number of addresses to rotate through for one peer. */
const addressesMax = 3;
/**
 * Number of connection attempts before trying the next address. A starting peer announces itself
 * just before it listens, so one attempt is too few. The number grows while the peer stays down.
 */
const attemptsFirst = 3;
const attemptsMax = 10;

/**
 * The candidate addresses of one peer. Addresses are hints: the newest is tried first, and older
 * ones are retried if the peer does not respond, so a wrong hint never makes the peer unreachable.
 */
export class PeerAddresses {
  /** Newest first. */
  #addresses: readonly string[];
  #at = 0;
  #attemptsLeft = attemptsFirst;
  #attempts = attemptsFirst;
  #announced: string | undefined;

  constructor(address: string) {
    this.#addresses = [address];
  }

  /** The address to dial now. */
  get address(): string {
    return this.#addresses[this.#at]!;
  }

  /** Switches to an address from the configuration. Returns whether the current address changed. */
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
   * Handles an address announced by the peer. An address that was announced before has already been
   * tried, so it is used again only if the current address is failing. Returns whether the current
   * address changed.
   */
  announced(address: string, isReached: boolean): boolean {
    const isNews = this.#announced === undefined || !isSameAddress(address, this.#announced);
    this.#announced = address;
    const hasFailed = this.#attemptsLeft < this.#attempts;
    return (isNews || (!isReached && hasFailed)) && this.configured(address);
  }

  /** Records a failed attempt. Returns whether the current address changed. */
  failed(): boolean {
    this.#attemptsLeft -= 1;
    if (this.#attemptsLeft > 0) return false;
    this.#attempts = Math.min(this.#attempts + 1, attemptsMax);
    this.#attemptsLeft = this.#attempts;
    this.#at = (this.#at + 1) % this.#addresses.length;
    return this.#addresses.length > 1;
  }
}
