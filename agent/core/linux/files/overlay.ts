import { MS, mount, mountAsync, mountWithOptions, SyscallError } from '../sys.ts';

/** Maximum length of the option string, for which mount(2) has one page. */
const OPTION_BYTES_MAX = 4095;

export interface OverlayLayers {
  /** Read-only layers, top layer first. The paths must not contain colons, commas or backslashes. */
  readonly lowers: readonly string[];
  /** Folders for changes; absent for a read-only mount. */
  readonly writable?: { readonly upper: string; readonly work: string };
}

/** Mounts the layers as one file system. A single read-only layer is bind-mounted instead. */
export function mountOverlay(layers: OverlayLayers, target: string): void {
  const [only] = layers.lowers;
  if (layers.writable === undefined && layers.lowers.length === 1)
    return bindReadOnly(only as string, target);
  const data = optionString(layers);
  if (Buffer.byteLength(data) <= OPTION_BYTES_MAX) return mount('overlay', target, 'overlay', 0, data);
  mountWithOptions('overlay', target, optionList(layers));
}

/**
 * Mounts a short-lived writable overlay. Its unmount does not sync the underlying file system, so the caller must sync
 * files that it keeps.
 */
export function mountVolatileOverlay(layers: OverlayLayers, target: string): void {
  const data = `${optionString(layers)},volatile`;
  try {
    if (Buffer.byteLength(data) <= OPTION_BYTES_MAX) return mount('overlay', target, 'overlay', 0, data);
  } catch (error) {
    // Linux before 5.10 does not know the option.
    if (!(error instanceof SyscallError && error.code === 'EINVAL')) throw error;
  }
  mountOverlay(layers, target);
}

/** Like `mountOverlay` for a writable file system, on another thread because the kernel creates files in the layers. */
export async function mountOverlayAsync(layers: OverlayLayers, target: string): Promise<void> {
  const data = optionString(layers);
  if (Buffer.byteLength(data) <= OPTION_BYTES_MAX) await mountAsync('overlay', target, 'overlay', 0, data);
  else mountWithOptions('overlay', target, optionList(layers));
}

/** Returns the same layers with owners mapped to a user namespace. */
export function mappedLayers(
  { lowers, writable }: OverlayLayers,
  users: { readonly mapped: (path: string) => string },
): OverlayLayers {
  return {
    lowers: lowers.map((lower) => users.mapped(lower)),
    ...(writable && {
      writable: { upper: users.mapped(writable.upper), work: users.mapped(writable.work) },
    }),
  };
}

const FEATURES = [
  ['index', 'off'],
  ['redirect_dir', 'off'],
  ['metacopy', 'off'],
] as const;

function optionString({ lowers, writable }: OverlayLayers): string {
  const parts = [`lowerdir=${lowers.join(':')}`];
  if (writable) parts.push(`upperdir=${writable.upper}`, `workdir=${writable.work}`);
  return [...parts, ...FEATURES.map(([name, value]) => `${name}=${value}`)].join(',');
}

function optionList({ lowers, writable }: OverlayLayers): (readonly [string, string])[] {
  const options: (readonly [string, string])[] = lowers.map((lower) => ['lowerdir+', lower] as const);
  if (writable) options.push(['upperdir', writable.upper], ['workdir', writable.work]);
  return [...options, ...FEATURES];
}

/** Bind-mounts a folder or file read-only. */
export function bindReadOnly(source: string, target: string): void {
  mount(source, target, '', MS.BIND);
  mount('', target, '', MS.BIND | MS.REMOUNT | MS.RDONLY);
}
