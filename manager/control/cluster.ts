import { NS_PER_MS } from '#proto/base/duration.ts';
import { invalid, refused, ShoalError } from '#proto/base/errors.ts';
import type { Mutex } from '#proto/base/mutex.ts';
import type { Cluster } from '#proto/types/objects.ts';
import { checkSettings } from '#proto/types/settings/check.ts';
import type { ExportSettings } from '#proto/types/settings/export.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { SWARM_SETTINGS } from '#proto/types/settings/table.ts';
import type { ClusterSpec } from '#proto/types/specs.ts';
import type { NodeRole } from '#proto/types/states.ts';
import { refuseReadOnly } from '#proto/types/trial.ts';
import { partedAt } from '#proto/types/volumes/lines.ts';
import { repositoryAccessOf } from '#proto/types/volumes/repository.ts';
import { carriesTraffic } from '#proto/types/wireguard.ts';
import type { CertifyModules } from '../ca/certify.ts';
import { rotatedSecrets } from '../ca/tokens.ts';
import { unlockKeyFor } from '../ca/unlock-key.ts';
import { checkAcceptedTerms } from '../orchestrator/certificates/acme-settings.ts';
import { encryptedNetworks, switchedOn, withWireguard } from '../orchestrator/nodes/wireguard.ts';
import { parseBackupSchedule } from '../orchestrator/volumes/operations/backup-schedule.ts';
import { retryOutOfSequence } from '../store/retry.ts';
import { withoutStoredFields } from '../store/unstored.ts';
import type { Store, StoreView } from '../store/view.ts';
import { withBackupState } from './backup-state.ts';
import { CLUSTER_DEFAULTS, CLUSTER_NAME } from './cluster-defaults.ts';
import { currentChecks } from './repository-checks.ts';
import { type SuppliedRoot, withRequestedRoot } from './root.ts';
import { checkIngressPorts } from './routes/ports.ts';
import { resumption } from './suspensions.ts';

export interface ClusterModules extends CertifyModules {
  readonly store: Pick<Store, 'view' | 'update'>;
  readonly mutex: Mutex;
}

/** Secrets to replace in an update. */
export interface Rotations {
  /** Roles whose join tokens are replaced. */
  readonly tokens: readonly NodeRole[];
  readonly unlockKey: boolean;
}

/** Updates the cluster's settings, join tokens, unlock key and root certificate. */
export class ClusterSettings {
  readonly #modules: ClusterModules;

  constructor(modules: ClusterModules) {
    this.#modules = modules;
  }

  /**
   * Replaces the settings, as Docker does: absent ones get their default value, except `forceRotate`, which keeps the
   * value of the last rotation. Also replaces the secrets named in `rotate`. A supplied root or another value of
   * `forceRotate` begins a root rotation. Throws OUT_OF_SEQUENCE if a user has changed the settings since `version`.
   */
  async update(
    version: number,
    requested: Partial<ClusterSpec>,
    rotate: Rotations,
    root: SuppliedRoot = {},
  ): Promise<void> {
    // Retry if a root rotation wrote the cluster row meanwhile: such a write does not invalidate `version`.
    await retryOutOfSequence(() => this.#updateOnce(version, requested, rotate, root));
  }

  /**
   * Starts a backup of the managers, which manager/volumes/backups/keeper.ts performs. Throws CONFLICT while one runs, and
   * FAILED_PRECONDITION if the swarm has no usable repository.
   */
  async startBackup(): Promise<void> {
    const { store, clock } = this.#modules;
    await retryOutOfSequence(async () => {
      const view = store.view();
      const cluster = requireCluster(view);
      refuseReadOnly(cluster);
      if (cluster.backup?.startedAtMs !== undefined)
        throw new ShoalError('CONFLICT', 'a backup of the managers is running: wait for its end');
      repositoryAccessOf(view);
      await store.update(
        withBackupState(cluster, { backup: { ...cluster.backup, startedAtMs: Math.floor(clock.wallMs()) } }),
      );
    });
  }

  /** Has the leader read all data of all repositories back. Throws FAILED_PRECONDITION if there is no backup. */
  async requestChecks(): Promise<void> {
    const { store, clock } = this.#modules;
    await retryOutOfSequence(async () => {
      const view = store.view();
      refuseReadOnly(view.cluster);
      const checks = currentChecks(view, Math.floor(clock.wallMs()));
      if (checks.length === 0)
        throw refused('there is no backup to verify: run "shoal backup enable REPOSITORY"');
      const repositoryChecks = checks.map((check) => ({ ...check, isRequested: true }));
      await store.update(withBackupState(requireCluster(view), { repositoryChecks }));
    });
  }

  /** Makes a trial a real cluster. Throws FAILED_PRECONDITION if it is none. */
  async endTrial(): Promise<void> {
    const { store, clock } = this.#modules;
    await retryOutOfSequence(async () => {
      const { isTrial, ...cluster } = requireCluster(store.view());
      if (!isTrial) throw refused('this cluster is not a trial: it is production already');
      const line = cluster.line && partedAt(cluster.line, Math.floor(clock.wallMs()));
      await store.update(withBackupState({ ...cluster, ...(line && { line }) }, {}));
    });
  }

  /** Ends what a restore or recovery has suspended. */
  async resume(): Promise<void> {
    const { store, clock } = this.#modules;
    await retryOutOfSequence(async () => {
      const update = resumption(store.view(), Math.floor(clock.wallMs()));
      if (update.changes.length > 0) await store.update(update);
    });
  }

  /** Replaces the settings of the export with the result of `change`; undefined turns it off. */
  async changeExport(
    change: (stored: ExportSettings | undefined) => ExportSettings | undefined,
  ): Promise<void> {
    const { store } = this.#modules;
    await retryOutOfSequence(async () => {
      const stored = requireCluster(store.view());
      const { id, version, settingsVersion = version } = stored;
      const { export: before, ...rest } = withoutStoredFields(stored);
      const after = change(before);
      await store.update({
        expects: [{ table: 'cluster', id, version }],
        changes: [
          { kind: 'putCluster', cluster: { ...rest, settingsVersion, ...(after && { export: after }) } },
        ],
      });
    });
  }

  /**
   * Begins the switch to WireGuard, which manager/leader/node-keeper.ts carries out. Throws FAILED_PRECONDITION if the tunnel
   * is in use on another port.
   */
  async enableWireguard(requested: number | undefined): Promise<void> {
    const { store } = this.#modules;
    await retryOutOfSequence(async () => {
      const cluster = requireCluster(store.view());
      const settings = switchedOn(cluster.wireguard);
      const port = requested ?? settings.port;
      checkWireguardPort(cluster, port);
      await store.update(withWireguard(cluster, { ...settings, port }));
    });
  }

  /** Begins the switch back to clear text. Throws FAILED_PRECONDITION while an encrypted network exists. */
  async disableWireguard(): Promise<void> {
    const { store } = this.#modules;
    await retryOutOfSequence(async () => {
      const cluster = requireCluster(store.view());
      const names = encryptedNetworks(store.view()).map(({ spec }) => spec.name);
      if (names.length > 0)
        throw refused(
          `WireGuard stays on while encrypted networks exist: remove ${names.sort().join(', ')} first`,
        );
      if (cluster.wireguard === undefined) return;
      await store.update(withWireguard(cluster, { ...cluster.wireguard, isSwitchingOff: true }));
    });
  }

  async #updateOnce(
    version: number,
    requested: Partial<ClusterSpec>,
    rotate: Rotations,
    root: SuppliedRoot,
  ): Promise<void> {
    const { store, random, mutex } = this.#modules;
    const cluster = requireCluster(store.view());
    const { settingsVersion = cluster.version } = cluster;
    if (version < settingsVersion || version > cluster.version)
      throw new ShoalError('OUT_OF_SEQUENCE', 'update out of sequence');
    const { forceRotate } = cluster.spec;
    const defaults = { ...CLUSTER_DEFAULTS, ...(forceRotate !== undefined && { forceRotate }) };
    const spec = mergedSpec(defaults, requested, cluster.spec);
    const joinSecrets = rotatedSecrets(cluster, rotate.tokens, random);
    const { unlockKey: _key, settingsVersion: _version, ...rest } = withoutStoredFields(cluster);
    const unlockKey = unlockKeyFor({ ...cluster, spec }, rotate.unlockKey, random);
    const next = await withRequestedRoot(
      { ...rest, spec, joinSecrets, ...unlockKey },
      root,
      (spec.forceRotate ?? 0) !== (forceRotate ?? 0),
      this.#modules,
    );
    await mutex.run(() => {
      checkIngressPorts(store.view(), spec);
      requireDnsSecret(store.view(), spec);
      return store.update({
        expects: [{ table: 'cluster', id: cluster.id, version: cluster.version }],
        changes: [{ kind: 'putCluster', cluster: next }],
      });
    });
  }
}

/** The port can change only while the tunnel carries nothing. */
function checkWireguardPort({ wireguard, dataPathPort }: Cluster, port: number): void {
  if (
    !Number.isInteger(port) ||
    port < 1 ||
    port > 65_535 ||
    (port >= dataPathPort && port <= dataPathPort + 2)
  )
    throw invalid(
      `invalid port ${port} for WireGuard: expected 1 to 65535, without ${dataPathPort} to ${dataPathPort + 2}, which overlay networks use`,
    );
  if (carriesTraffic(wireguard) && wireguard?.port !== port)
    throw refused(`WireGuard is in use on port ${wireguard?.port}: switch it off before you change the port`);
}

export function requireCluster({ cluster }: StoreView): Cluster {
  if (cluster === undefined) throw new ShoalError('UNAVAILABLE', 'the swarm has no settings yet');
  return cluster;
}

function requireDnsSecret({ cluster, secrets }: StoreView, spec: ClusterSpec): void {
  const { dnsSecret: name } = swarmSettingsOf(spec);
  if (name === undefined || name === swarmSettingsOf(cluster?.spec).dnsSecret || secrets.byName(name)) return;
  throw refused(
    `${SWARM_SETTINGS.dnsSecret.label} names the secret ${name}, which does not exist: create it, or run "shoal dns enable --secret-file FILE"`,
  );
}

const HOUR_NS = 3_600_000 * NS_PER_MS;
/** The longest duration in Go, 2^63 ns. */
const EXPIRY_HOURS_MAX = 2_562_047;
/** Ticks are stored in 32 bits. */
const TICKS_MAX = 2 ** 32 - 1;

/**
 * Applies the requested settings to the default ones and checks the result. Throws INVALID_ARGUMENT
 * with Swarm's messages.
 */
export function mergedSpec(
  defaults: ClusterSpec,
  requested: Partial<ClusterSpec>,
  stored = defaults,
): ClusterSpec {
  const spec = { ...defaults, ...requested };
  if (spec.name !== CLUSTER_NAME) throw invalid(`swarm spec must be named "${CLUSTER_NAME}"`);
  if (spec.nodeCertExpiryNs < HOUR_NS) throw invalid('minimum certificate expiry time is: 1h0m0s');
  if (spec.nodeCertExpiryNs > EXPIRY_HOURS_MAX * HOUR_NS)
    throw invalid(`maximum certificate expiry time is: ${EXPIRY_HOURS_MAX}h0m0s`);
  if (spec.heartbeatPeriodNs < 0) throw invalid('heartbeat time period cannot be a negative duration');
  if (Math.max(spec.electionTicks, spec.heartbeatTicks) > TICKS_MAX)
    throw invalid(`ElectionTick and HeartbeatTick can be at most ${TICKS_MAX}`);
  checkSettings('swarm', spec.labels, stored.labels);
  checkAcceptedTerms(spec, stored);
  const { label } = SWARM_SETTINGS.backupSchedule;
  if (spec.labels?.[label] !== stored.labels?.[label]) parseBackupSchedule(spec.labels);
  return spec;
}
