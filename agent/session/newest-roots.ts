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

  /** Calls `issue` and returns its identity. If new roots arrived during the call, they replace the identity's roots. */
  async with(issue: () => Promise<TlsIdentity>): Promise<TlsIdentity> {
    const before = this.#roots;
    const issued = await issue();
    return this.#roots === before ? issued : { ...issued, roots: this.#roots };
  }
}
