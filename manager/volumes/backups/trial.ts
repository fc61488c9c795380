import type { TriedRepositoryView } from '#proto/api/managers.ts';
import { decodeText } from '#proto/base/env-file.ts';
import { invalid, messageOf } from '#proto/base/errors.ts';
import { Limiter } from '#proto/base/limiter.ts';
import { repositoryAccess } from '#proto/convert/volume.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { Node } from '#proto/types/objects.ts';
import { REPOSITORY } from '#proto/types/settings/backup-types.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { refuseReadOnly } from '#proto/types/trial.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import { parseKeys, parsePassword } from '#proto/types/volumes/keys.ts';
import { hasBackupsIn } from '#proto/types/volumes/repository.ts';
import { nodeNameOf } from '../../orchestrator/slots.ts';
import { runsRelease } from '../../store/releases.ts';
import { compareTexts } from '../../store/tree.ts';
import type { StoreView } from '../../store/view.ts';
import type { Repositories } from './repositories.ts';

/** A repository as a user's request names it. */
export interface GivenRepository {
  readonly repository?: string;
  readonly password?: string;
  /** As in the secret that `shoal.backup.keys-secret` names. */
  readonly keys?: string;
}

interface Modules {
  readonly repositories: Pick<Repositories, 'prepare'>;
  readonly dialer: Pick<RpcDialer, 'client'>;
}

const RELEASE = '0.5.0';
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
  const textOf = (name = ''): string => decodeText(view.secrets.byName(name)?.spec.data ?? new Uint8Array());
  const { password = textOf(backupPasswordSecret), keys = textOf(backupKeysSecret) } = given;
  const found = givenAccess({ ...given, password, keys });
  const hasBackups = hasBackupsIn(view, found.repository);
  const access = await modules.repositories.prepare(
    () => ({ ...found, hasBackups, mayCreate: true }),
    signal,
  );
  // Nodes before release 0.6.0 do not ask the leader for connections.
  const trials = new Limiter(backupConnectionsMax);
  const Nodes = await Promise.all(
    [...view.nodes.all()].map(async (node) => ({
      Name: nodeNameOf(view.nodes, node.id),
      ...(await trials.run(() => tryOn(node, access, modules, signal), signal)),
    })),
  );
  return {
    Repository: access.repository,
    Nodes: Nodes.sort((a, b) => compareTexts(a.Name, b.Name)),
    HasPassword: password === textOf(backupPasswordSecret),
    HasKeys: keys === textOf(backupKeysSecret),
  };
}

async function tryOn(
  node: Node,
  access: RepositoryAccess,
  { dialer }: Modules,
  signal: AbortSignal,
): Promise<Omit<TriedRepositoryView['Nodes'][number], 'Name'>> {
  const address = node.description?.peerAddr;
  if (node.status.state !== 'ready' || !address) return { Skipped: `it is ${node.status.state}` };
  if (!runsRelease(node, RELEASE)) return { Error: `upgrade it to Shoal ${RELEASE} or later` };
  try {
    const client = dialer.client('NodeBackups', address, 'node');
    await client.tryRepository(repositoryAccess.toWire(access), { signal, timeoutMs: TRIAL_MS_MAX });
    return {};
  } catch (error) {
    return { Error: messageOf(error) };
  }
}
