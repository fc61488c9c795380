import { taskFaults } from './001-task-faults.ts';
import { rolloutVerdicts } from './002-rollout-verdicts.ts';
import { adoptedVolumes } from './003-adopted-volumes.ts';
import { directoryVersions } from './004-directory-versions.ts';
import { firstStarts } from './005-first-starts.ts';
import { revokedVersions } from './006-revoked-versions.ts';
import type { Migration } from './migration.ts';

/** In the order in which they run; each sees the result of those before it. None is removed, because a backup can have any age. */
export const MIGRATIONS: readonly Migration[] = [
  taskFaults,
  rolloutVerdicts,
  adoptedVolumes,
  directoryVersions,
  firstStarts,
  revokedVersions,
];
