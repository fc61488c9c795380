import type { TriedRepositoryView } from '#proto/api/managers.ts';
import { invalid, messageOf, refused } from '#proto/base/errors.ts';
import { Limiter } from '#proto/base/limiter.ts';
import { repositoryAccess } from '#proto/convert/volume.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { Node } from '#proto/types/objects.ts';
import { REPOSITORY } from '#proto/types/settings/backup-types.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { refuseReadOnly } from '#proto/types/trial.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import { maybeSecretText, parseKeys, parsePassword } from '#proto/types/volumes/keys.ts';
import { isAt } from '#proto/types/volumes/parts.ts';
import { hasBackupsIn, isSwarmsPassword } from '#proto/types/volumes/repository.ts';
import { nodeNameOf } from '../../orchestrator/slots.ts';
import { exposedBackups } from '../../orchestrator/volumes/exposed-backups.ts';
import { recordedBackups } from '../../orchestrator/volumes/missing-backups.ts';
import { managersRun } from '../../store/releases.ts';
import { compareTexts } from '../../store/tree.ts';
import type { StoreView } from '../../store/view.ts';
import { isUndivided, partOf, recordedParts } from './parts.ts';
import type { Repositories } from './repositories.ts';

/** A repository as a user's request names it. */
export interface GivenRepository {
  readonly repository?: string;
  readonly password?: string;
  /** As in the secret that `shoal.backup.keys-secret` names. */
  readonly keys?: string;
}

interface Modules {
  readonly repositories: Pick<Repositories, 'list' | 'prepare'>;
  readonly dialer: Pick<RpcDialer, 'client'>;
}

const PARTS_RELEASE = '0.7.0';
/** A trial may have to wait for a connection. restic itself gives up on a silent repository within a minute. */
const TRIAL_MS_MAX = 15 * 60_000;

/** Returns the access of a node that is in no cluster. */
export function givenAccess({
  repository = '',
  password = '',
  keys = '',
}: GivenRepository): RepositoryAccess {
  const parsed = REPOSITORY.parse(repository);
  if (parsed === undefined) throw invalid(`invalid repository: expected ${REPOSITORY.expected}`);
  return {
    repository: parsed.location,
    password: parsePassword({ name: 'the password file', data: Buffer.from(password) }),
    ...parseKeys({ name: 'the keys file', data: Buffer.from(keys) }, parsed.kind),
    ...{ clusterId: '', epoch: 0, hasBackups: false, mayCreate: false, rottenPacks: [] },
  };
}

/**
 * Creates a repository unless it exists, and has each node write to it. Without a password or keys, takes those of the swarm.
 * Throws if this manager cannot use it.
 */
export async function tryRepository(
  view: StoreView,
  given: GivenRepository,
  modules: Modules,
  signal: AbortSignal,
): Promise<TriedRepositoryView> {
  refuseReadOnly(view.cluster);
  const { backupPasswordSecret, backupKeysSecret, backupConnectionsMax } = swarmSettingsOf(
    view.cluster?.spec,
  );
  const textOf = (name = ''): string =>
    maybeSecretText(view.secrets.byName(name)?.spec.data ?? new Uint8Array()) ?? '';
  const { password = textOf(backupPasswordSecret), keys = textOf(backupKeysSecret) } = given;
  const found = givenAccess({ ...given, password, keys });
  const access = await prepareLocation(view, found, modules, signal);
  const trials = new Limiter(backupConnectionsMax);
  const Nodes = await Promise.all(
    [...view.nodes.all()].map(async (node) => ({
      Name: nodeNameOf(view.nodes, node.id),
      ...(await trials.run(() => tryOn(node, access, modules, signal), signal)),
    })),
  );
  return {
    Repository: found.repository,
    Nodes: Nodes.sort((a, b) => compareTexts(a.Name, b.Name)),
    HasPassword: password === textOf(backupPasswordSecret),
    HasKeys: keys === textOf(backupKeysSecret),
  };
}

/** Creates the parts of a location, unless it is undivided. Returns the access that workers get. */
async function prepareLocation(
  view: StoreView,
  given: RepositoryAccess,
  modules: Modules,
  signal: AbortSignal,
): Promise<RepositoryAccess> {
  const prepare = (access: RepositoryAccess): Promise<RepositoryAccess> =>
    modules.repositories.prepare(() => access, signal);
  const whole = { ...given, hasBackups: hasBackupsIn(view, given.repository) };
  const recorded = recordedParts(view, whole.repository);
  const hasParts = recorded ?? !(await isUndivided(whole, modules, signal));
  const objection = recorded === undefined && whyNotUsed(view, whole, hasParts);
  if (objection) throw refused(`${objection}\nNo setting was changed`);
  if (!hasParts) return await prepare(whole);
  const volumes = await prepare({ ...partOf(whole, 'volumes'), mayCreate: true });
  const hasBackups = isAt(view.cluster?.backup?.last, whole.repository);
  await prepare({ ...partOf(whole, 'managers'), hasBackups, mayCreate: true });
  return volumes;
}

/** Returns why the swarm must not begin to write to a location. */
function whyNotUsed(
  view: StoreView,
  { repository, password }: RepositoryAccess,
  hasParts: boolean,
): string | undefined {
  if (!hasParts) {
    const isProtected = recordedBackups(view).some(
      (each) => !each.volume && each.repository !== each.location,
    );
    return isProtected
      ? `workers could read the managers' backups in repository ${repository}, which is not divided into managers and volumes: choose a new one. To restore a volume from it, give the volume the labels shoal.backup.repository and shoal.backup.password-secret`
      : undefined;
  }
  if (!managersRun(view, PARTS_RELEASE))
    return `managers before Shoal ${PARTS_RELEASE} cannot use a new repository: upgrade all managers first`;
  if (isSwarmsPassword(view, password) && exposedBackups(view).length > 0)
    return `workers know the swarm's password, so it cannot protect repository ${repository}: write a new one to a file with "openssl rand -base64 32", and add --password-file`;
  return undefined;
}

async function tryOn(
  node: Node,
  access: RepositoryAccess,
  { dialer }: Modules,
  signal: AbortSignal,
): Promise<Omit<TriedRepositoryView['Nodes'][number], 'Name'>> {
  const address = node.description?.peerAddr;
  if (node.status.state !== 'ready' || !address) return { Skipped: `it is ${node.status.state}` };
  try {
    const client = dialer.client('NodeBackups', address, 'node');
    await client.tryRepository(repositoryAccess.toWire(access), { signal, timeoutMs: TRIAL_MS_MAX });
    return {};
  } catch (error) {
    return { Error: messageOf(error) };
  }
}
