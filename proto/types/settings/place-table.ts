import type { Setting } from './setting.ts';
import { BOOLEAN, plainText } from './value-types.ts';

/* The settings that keep the tasks of a service with their data. */

export const PLACE_SETTINGS = {
  sharesVolumes: {
    label: 'shoal.volume.shared',
    type: BOOLEAN,
    fallback: 'false',
    help: 'All replicas run where the named volumes of the service are. `shoal deploy` sets this, unless the file has the label.',
    since: '0.5.0',
  },
  followsHostFolders: {
    label: 'shoal.host-folder.follow',
    type: BOOLEAN,
    fallback: 'true',
    help: '`shoal deploy` ties the service to the node of the host folders that it writes to. With false, tasks use those of any node.',
    since: '0.5.0',
  },
  hostFolderNode: {
    label: 'shoal.host-folder.node',
    type: plainText('the id of a node'),
    help: '`shoal deploy` sets this, and a constraint, to the node with the host folders of the service.',
    since: '0.5.0',
  },
} as const satisfies Record<string, Setting>;
