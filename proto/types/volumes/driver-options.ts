import type { LabelMap } from '../specs.ts';

/* What the options of the volume driver `local` mean. */

const REMOTE_TYPES = /^(nfs4?|cifs|smb.*|ceph|glusterfs|lustre|gfs2|ocfs2|9p|virtiofs|davfs|fuse(\..+)?)$/;

export function isLocalDriver(driver: string | undefined): boolean {
  return (driver || 'local') === 'local';
}

/** Whether a volume is a plain folder. As in Docker, it is one if `type` and `device` are empty, as from unset variables. */
export function mountsNothing(driver: string | undefined, options: LabelMap = {}): boolean {
  const isEmpty = ([name, value]: [string, string]): boolean =>
    value === '' || (name === 'o' && 'device' in options);
  return isLocalDriver(driver) && Object.entries(options).every(isEmpty);
}

/** Returns what the options mount. Only a `remote` file system is the same on all nodes. */
export function mountedKindOf({
  type = '',
  device = '',
  o = '',
}: LabelMap): 'bind' | 'memory' | 'remote' | 'disk' {
  if (/(^|,)r?bind(,|$)/.test(o)) return 'bind';
  if (type === 'tmpfs' || type === 'ramfs') return 'memory';
  return REMOTE_TYPES.test(type) || /^(\/\/|[^/]*:)/.test(device) ? 'remote' : 'disk';
}
