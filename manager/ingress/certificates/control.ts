import { refused, ShoalError } from '#proto/base/errors.ts';
import { acmeSettingsOf, obstacleFor } from '../../orchestrator/certificates/acme-settings.ts';
import { maybeCurrent, retryAtMsOf } from '../../orchestrator/certificates/retries.ts';
import { wantedCertificates } from '../../orchestrator/certificates/wanted.ts';
import { coveringWildcard } from '../../orchestrator/certificates/wildcards.ts';
import type { StoreView } from '../../store/view.ts';
import { type AuthorityModules, openClusterAuthority } from './cluster-authority.ts';
import { changeAcmeIssuer, changeCertificate } from './rows.ts';

/** What users can ask of the certificates. Works only on the leader. */
export class Certificates {
  readonly #modules: AuthorityModules;

  constructor(modules: AuthorityModules) {
    this.#modules = modules;
  }

  /** Returns the root of the cluster authority in PEM. It is created if necessary, so clients can trust it before any route. */
  async root(): Promise<string> {
    return (await openClusterAuthority(this.#modules)).root;
  }

  /**
   * Has the leader get a new certificate for the host now, by a new order. Throws NOT_FOUND if no route needs one, and FAILED_PRECONDITION if
   * it comes from a secret, or the authority must not be asked.
   */
  async renew(host: string): Promise<void> {
    const { store, clock } = this.#modules;
    const view = store.view();
    const source = wantedCertificates(view).get(host)?.source;
    if (source === undefined)
      throw new ShoalError(
        'NOT_FOUND',
        `no route needs a certificate for ${host}: "shoal certificate ls" lists the hosts`,
      );
    const wildcard = coveringWildcard(view, host, clock.wallMs());
    if (wildcard !== undefined)
      throw refusal(host, `the certificate of ${wildcard} serves it. Renew that one`);
    if (source === 'secret')
      throw refusal(host, 'it comes from a secret. Replace it with "shoal secret rotate"');
    if (source === 'acme') {
      refuseOrder(view, host, clock.wallMs());
      await changeAcmeIssuer(store, ({ failure }) => failure && { failure: undefined });
    }
    await changeCertificate(store, host, () => ({
      isRenewalRequested: true,
      failure: undefined,
      order: undefined,
    }));
  }
}

function refuseOrder(view: StoreView, host: string, nowMs: number): void {
  const acme = acmeSettingsOf(view);
  const obstacle = obstacleFor(host, acme);
  if (obstacle !== undefined) throw refusal(host, obstacle);
  for (const row of [view.certificates.get(host), view.issuers.get('acme')]) {
    const failure = maybeCurrent(row?.failure, acme);
    if (failure?.kind === 'limited' && retryAtMsOf(failure, nowMs) > nowMs)
      throw refusal(
        host,
        `${failure.message}. The next attempt is at ${new Date(failure.retryAtMs).toISOString()}`,
      );
  }
}

function refusal(host: string, reason: string): ShoalError {
  return refused(`cannot renew the certificate of ${host}: ${reason}`);
}
