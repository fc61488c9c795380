import { ROUTE_SETTINGS, splitRouteLabel } from '../settings/http-table.ts';
import type { Setting } from '../settings/setting.ts';
import { SERVICE_SETTINGS } from '../settings/table.ts';
import { VOLUME_SETTINGS } from '../settings/volume-table.ts';
import type { LabelMap } from '../specs.ts';

/*
 * The labels as viewers and log-viewers see them. The value of a `shoal.*` label is hidden unless it is listed here, so list a
 * new setting if it can hold neither a command nor a credential. Other labels are shown: Traefik reads them as a viewer.
 */

/** Stands for a value that only deployers see. */
export const HIDDEN = '(hidden from viewers)';
/** Stands for an error that may quote a command or its output. */
export const HIDDEN_CAUSE = 'the details are hidden from viewers';

function labelsOf<Key extends string>(table: Record<Key, Setting>, ...keys: NoInfer<Key>[][]): string[] {
  return keys.flat().map((key) => table[key].label);
}

const SHOWN: ReadonlySet<string> = new Set([
  ...labelsOf(
    SERVICE_SETTINGS,
    ['affinity', 'prefer', 'drainMs', 'proxyProtocol', 'nameRules', 'loopbackPorts'],
    ['reachesMetadata', 'reachedNodePorts', 'allowFrom', 'allowTo', 'enforcesRules'],
    ['strategy', 'placeWith', 'placeApartFrom', 'rebalance', 'placementLoad'],
    ['sharesVolumes', 'followsHostFolders', 'hostFolderNode'],
    ['updateDeadlineMs', 'makesRoom', 'canaryTasks', 'canaryHoldMs', 'canaryPercent'],
    ['canaryErrorsMax', 'canaryServerErrorsMax', 'canaryLatencyFactorMax'],
    ['replicasMax', 'replicasMin', 'idleMs', 'stabilisationMs'],
    ['cpuTarget', 'memoryTarget', 'connectionsTarget', 'requestsTarget'],
    ['schedule', 'timeZone', 'concurrency', 'runDeadlineMs', 'suspended'],
    ['dependsOn', 'restartWith', 'deployRun', 'deployBackup', 'oneOffOf', 'oneOffOverlaps'],
    ['apiRole', 'apiProjects', 'isApiReadOnly', 'trafficCheckEveryMs', 'joins', 'joinedNamespaces'],
    ['lifecycle', 'unhealthyMsMax', 'qos', 'runsOnce', 'byRole', 'accepts', 'testSchedule', 'testTimeoutMs'],
  ),
  ...labelsOf(
    ROUTE_SETTINGS,
    ['hosts', 'port', 'path', 'stripsPath', 'protocol', 'https', 'redirectTo', 'allowsUnencrypted'],
    ['timeoutMs', 'holdMs', 'reuse', 'sticky', 'rateLimit', 'bodyBytesMax', 'hsts', 'compresses'],
    ['certificateSecret', 'keySecret', 'issuer', 'allow', 'basicAuthSecret'],
    ['forwardAuth', 'forwardAuthHeaders', 'inMaintenance', 'maintenanceConfig', 'bypassSecret'],
    ['errorConfig', 'error502Config', 'error503Config', 'error504Config'],
  ),
  ...labelsOf(
    VOLUME_SETTINGS,
    ['follows', 'allowsOverlap', 'folder', 'filesImage', 'dataImage', 'folderOwner'],
    ['onNodeLoss', 'nodeLossDelayMs', 'standbyEveryMs', 'pauseMsMax', 'moveBytesPerSecondMax'],
    ['backupRepository', 'backupPasswordSecret', 'backupKeysSecret', 'commandService'],
    ['backupSchedule', 'backupKeep', 'backupMode', 'backupExcludes'],
  ),
]);

/** Returns the labels with `hide(value, label)` in place of each hidden value. `label` lacks the name of a route. */
export function shownLabels(
  labels: LabelMap,
  hide: (value: string, label: string) => string = () => HIDDEN,
): LabelMap {
  return Object.fromEntries(
    Object.entries(labels).map(([name, value]) => {
      const label = splitRouteLabel(name)?.unnamed ?? name;
      return [
        name,
        !name.startsWith('shoal.') || SHOWN.has(label) || value === '' ? value : hide(value, label),
      ];
    }),
  );
}
