import { isDeepStrictEqual } from 'node:util';
import {
  type ForcedClusterSettings,
  forceNewClusterWithSettings,
} from '#manager/leader/force-new-cluster.ts';
import { messageOf, refused } from '#proto/base/errors.ts';
import { interfaceAddresses } from '../addresses.ts';
import type { ManagerStart } from '../manager.ts';
import type { SwarmServicesModules } from '../swarm-services.ts';
import { type SwarmSettings, withCurrentAddresses } from '../swarm-settings.ts';
import { refuseCopy } from './copied-node.ts';
import type { SwarmMembership } from './swarm-membership.ts';

/** Resumes the membership of the previous daemon. After a failure the state is `error` and the daemon continues. */
export async function resumeSwarm(membership: SwarmMembership): Promise<void> {
  try {
    await membership.change(() => resumeFromFiles(membership));
  } catch (error) {
    // If the services failed to start, the state is `error` already.
    if (membership.state.kind === 'inactive') membership.apply({ kind: 'failed', error: messageOf(error) });
    membership.modules.log.error('cannot resume this node’s membership in the swarm', { err: error });
  }
}

async function resumeFromFiles(membership: SwarmMembership): Promise<void> {
  const { folder, identity } = membership.modules;
  const stored = await folder.read();
  const settings = stored && withCurrentAddresses(stored, interfaceAddresses());
  const isFounding = settings?.founding === true;
  if (!isFounding) refuseMissingFile(settings, membership.modules);
  // The node was in no swarm, or an init or join was interrupted.
  if (settings === undefined || isFounding || !identity.joined) return membership.eraseFiles();
  if (!isDeepStrictEqual(settings, stored)) await folder.write(settings);
  if (identity.isLocked) return membership.apply({ kind: 'locked', settings });
  await startAgain(membership, settings);
}

/** Throws if settings.json or identity.json is missing while other swarm files exist, which may be the state's only copy. */
function refuseMissingFile(
  settings: SwarmSettings | undefined,
  { folder, identity }: Pick<SwarmServicesModules, 'folder' | 'identity'>,
): void {
  let missing: string | undefined;
  if (identity.joined && settings === undefined) missing = 'settings.json';
  if (!identity.joined && (folder.holdsRaft() || (settings !== undefined && folder.holdsManagers())))
    missing = 'identity.json';
  if (missing === undefined) return;
  const otherwise = folder.holdsRaft()
    ? `. If this is the only manager, leaving the swarm erases all services and secrets, which are stored in ${folder.raft}`
    : ', or delete the other files with "docker swarm leave"';
  throw refused(
    `${folder.path}/${missing} is missing, but the other files of this node's swarm membership exist. Nothing was changed. ` +
      `Restore the file and restart the daemon${otherwise}`,
  );
}

/** Starts the services of a node that has its certificate and settings from an earlier start. */
export async function startAgain(membership: SwarmMembership, settings: SwarmSettings): Promise<void> {
  membership.apply({ kind: 'starting', settings });
  await refuseCopy(membership, settings);
  await membership.start(
    settings,
    settings.alone ? { beginning: aloneBeginning(membership.modules, settings.aloneSettings) } : {},
  );
}

/** Returns the start options for a manager that continues without the others (`--force-new-cluster`). */
function aloneBeginning(
  { identity, clock, random }: SwarmServicesModules,
  settings: ForcedClusterSettings = { spec: {} },
): ManagerStart {
  const { nodeId } = identity.peer();
  const nowMs = clock.wallMs();
  return {
    start: { kind: 'restart' },
    forceNewCluster: true,
    firstChanges: (view) => forceNewClusterWithSettings(view, { self: nodeId, nowMs, settings }, random),
  };
}
