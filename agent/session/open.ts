import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { IssueCertificateReply } from '#proto/gen/shoal.ts';
import { openDialer, type RpcDialerModules } from '#proto/rpc/client.ts';
import type { RpcDialer, TlsIdentity } from '#proto/rpc/types.ts';
import type { NodeDescription } from '#proto/types/objects.ts';
import type { ClusterUpdate } from './conversation.ts';
import type { NodeIdentity } from './identity.ts';
import { certifiedKey } from './keys.ts';
import { type KnownManager, Managers } from './managers.ts';
import { reenroll } from './reenroll.ts';
import { Renewal } from './renewal.ts';
import { Session, type SessionModules } from './session.ts';

export interface MembershipOpts {
  /** Directory of the list of managers. */
  readonly dir: string;
  /** Managers from other sources: those used for joining, or the local one. */
  readonly managers?: readonly KnownManager[];
  readonly description: NodeDescription;
}

export interface MembershipModules
  extends Pick<SessionModules, 'consumer' | 'statuses' | 'storedVersion' | 'localAddr'>,
    Pick<RpcDialerModules, 'redirect'> {
  /** Identity of a node that has joined. Its owner starts and stops the local manager when the role changes. */
  readonly identity: NodeIdentity;
  /**
   * While this node's manager is the leader, returns its function for signing certificates. That function needs no
   * connection, so it also works with an expired certificate.
   */
  readonly ownCa: () => ((csr: string) => Promise<IssueCertificateReply>) | undefined;
  /** Called with the settings of the export, also if they are unchanged. */
  readonly onExport?: (settings: ClusterUpdate['export']) => void;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

/** A node's membership in a cluster: its session, its connections and the renewal of its certificate. */
export interface Membership extends AsyncDisposable {
  readonly session: Session;
  readonly managers: Managers;
  /** Connections that authenticate with this node's certificate. */
  readonly dialer: RpcDialer;
  /** Requests a new certificate at once, because managers reject the current one. */
  readonly renewNow: () => void;
  /**
   * Whether an image that was tagged on a worker may be used if the registry cannot resolve the tag. False until a
   * manager has sent the cluster's setting.
   */
  readonly allowsWorkerImages: () => boolean;
}

/** Starts the membership of a node that has joined. Role and trusted roots follow the managers' messages. */
export async function openMembership(opts: MembershipOpts, modules: MembershipModules): Promise<Membership> {
  await using stack = new AsyncDisposableStack();
  const { identity, log } = modules;
  const managers = await Managers.open(opts.dir, modules);
  await managers.learnMore(opts.managers ?? []);
  const dialer = stack.use(openDialer({}, modules));
  let isInvalid = false;
  const issue = async (signal: AbortSignal): Promise<TlsIdentity> => {
    const ownCa = modules.ownCa();
    if (ownCa !== undefined) return await certifiedKey(ownCa);
    const addr = isInvalid
      ? managers.pick(modules.localAddr())
      : (session.status().manager ?? managers.pick());
    if (addr === undefined) throw new ShoalError('UNAVAILABLE', 'no manager is known');
    if (!isInvalid)
      return await certifiedKey((csr) =>
        dialer.client('Ca', addr, 'manager').issueCertificate({ csr }, { signal }),
      );
    const issued = await reenroll(addr, identity, signal);
    isInvalid = false;
    return issued;
  };
  const onCertificateFailure = (): void => {
    isInvalid = true;
    renewal.renewNow();
  };
  const newestRoots = new NewestRoots();
  let allowsWorkerImages = false;
  const onCluster = ({ certificate, roots, refusesWorkerImages, export: settings }: ClusterUpdate): void => {
    modules.onExport?.(settings);
    allowsWorkerImages = !refusesWorkerImages;
    renewal.follow(certificate);
    if (roots !== '') newestRoots.learn(roots);
    if (roots === '' || roots === identity.current().roots) return;
    identity
      .trust(roots)
      .catch((error: unknown) => log.error('new roots could not be trusted', { err: error }));
  };
  const session = new Session(opts.description, {
    ...modules,
    managers,
    dialer,
    onCluster,
    onCertificateFailure,
  });
  const renewal = stack.use(
    new Renewal({ ...modules, issue: (signal) => newestRoots.with(() => issue(signal)) }),
  );
  stack.use(session);
  const stop = stack.move();
  return {
    session,
    managers,
    dialer,
    renewNow: () => renewal.renewNow(),
    allowsWorkerImages: () => allowsWorkerImages,
    [Symbol.asyncDispose]: () => stop.disposeAsync(),
  };
}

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
