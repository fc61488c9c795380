import type { TlsIdentity } from '#proto/rpc/types.ts';

/**
 * Remembers the root certificates that a manager sent last. If a root rotation begins while a certificate is being issued,
 * the answer still has the old roots. Managers send new roots only once, so returning to the old ones would block the
 * rotation.
 */
export class NewestRoots {
  /** PEM. */
  #roots = '';

  learn(roots: string): void {
    this.#roots = roots;
  }

  /** Returns the issued certificate, with the roots that were named since the request, if any were. */
  async with(issue: () => Promise<TlsIdentity>): Promise<TlsIdentity> {
    const before = this.#roots;
    const issued = await issue();
    return this.#roots === before ? issued : { ...issued, roots: this.#roots };
  }
}
