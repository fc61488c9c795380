import type { Setting } from './setting.ts';
import { BOOLEAN, plainText } from './value-types.ts';

/* The settings that keep the tasks of a service with their data. */

export const PLACE_SETTINGS = {
  sharesVolumes: {
    label: 'shoal.volume.shared',
    type: BOOLEAN,
    fallback: 'false',
    help: 'All replicas run where the named volumes of the service are. Shoal sets this, unless the service has the label.',
  },
  followsHostFolders: {
    label: 'shoal.host-folder.follow',
    type: BOOLEAN,
    fallback: 'true',
    help: 'Shoal pins a service with writable bind mounts to the node that has their data. With false, tasks may run on any node.',
  },
  hostFolderNode: {
    label: 'shoal.host-folder.node',
    type: plainText('the id of a node'),
    help: 'Shoal sets this, and a constraint, to the node with the bind mounts of the service.',
  },
} as const satisfies Record<string, Setting>;
