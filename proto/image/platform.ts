import { arch } from 'node:process';
import { invalid } from '../base/errors.ts';

/** Node's names of processor architectures, mapped to the names in images (GOARCH). */
const ARCHITECTURES: Readonly<Record<string, string>> = {
  x64: 'amd64',
  ia32: '386',
  arm64: 'arm64',
  arm: 'arm',
};

/** The platform of this machine. */
export const HOST_PLATFORM: Platform = normalizePlatform({
  os: 'linux',
  architecture: ARCHITECTURES[arch] ?? arch,
});

/** The platform of this machine as Swarm nodes report it: with the kernel's name of the architecture. */
export const NODE_PLATFORM = { architecture: arch === 'arm64' ? 'aarch64' : 'x86_64', os: 'linux' } as const;

/** Operating systems and architectures (GOOS, GOARCH) that `--platform` accepts as a single word. */
const SYSTEMS: ReadonlySet<string> = new Set(
  'aix android darwin dragonfly freebsd illumos ios js linux netbsd openbsd plan9 solaris windows'.split(' '),
);
const PROCESSORS: ReadonlySet<string> = new Set(
  '386 amd64 arm arm64 loong64 mips mipsle mips64 mips64le ppc64 ppc64le riscv64 s390x wasm'.split(' '),
);

/** Parses the `--platform` option: `os/arch[/variant]`, `arch` or `os`. INVALID_ARGUMENT for anything else. */
export function parsePlatform(text: string): Platform {
  const parts = text.trim().toLowerCase().split('/');
  const wrong = parts.findIndex((part) => !/^[a-z0-9_.-]+$/.test(part));
  if (parts.length > 3 || wrong >= 0) {
    const component = wrong === 0 ? 'OS component' : 'component';
    throw invalid(`"${text}" is an invalid ${component} of platform: expected os/arch[/variant]`);
  }
  const [first = '', second, variant] = parts.with(0, parts[0] === 'macos' ? 'darwin' : (parts[0] ?? ''));
  if (second === undefined) {
    if (SYSTEMS.has(first)) return { ...HOST_PLATFORM, os: first };
    const platform = normalizePlatform({ os: 'linux', architecture: first });
    if (PROCESSORS.has(platform.architecture)) return platform;
    throw invalid(`"${text}": unknown operating system or architecture: expected os/arch[/variant]`);
  }
  return normalizePlatform({
    os: first,
    architecture: second,
    ...(variant === undefined ? {} : { variant }),
  });
}

/** Returns the canonical form of a platform: `aarch64` becomes `arm64`, and default variants are removed. */
function normalizePlatform(platform: Platform): Platform {
  const { os } = platform;
  switch (platform.architecture) {
    case 'x86_64':
    case 'x86-64':
      return { os, architecture: 'amd64' };
    case 'aarch64':
      return { os, architecture: 'arm64' };
    case 'i386':
    case 'i686':
      return { os, architecture: '386' };
    case 'armhf':
      return { os, architecture: 'arm', variant: 'v7' };
    case 'armel':
      return { os, architecture: 'arm', variant: 'v6' };
    case 'arm64':
    case 'amd64':
      if (platform.variant === undefined || platform.variant === 'v8' || platform.variant === 'v1') {
        return { os, architecture: platform.architecture };
      }
      return platform;
    case 'arm':
      return { os, architecture: 'arm', variant: platform.variant ?? 'v7' };
    default:
      return platform;
  }
}

export function samePlatform(a: Platform, b: Platform): boolean {
  const [x, y] = [normalizePlatform(a), normalizePlatform(b)];
  return x.os === y.os && x.architecture === y.architecture && (x.variant ?? '') === (y.variant ?? '');
}

/** True if an image is for exactly the wanted platform. Without a variant, it is for all variants of its architecture. */
export function isForPlatform(image: Platform, wanted: Platform): boolean {
  const { os, architecture } = wanted;
  return samePlatform(image, wanted) || (!image.variant && samePlatform(image, { os, architecture }));
}

export function formatPlatform(platform: Platform): string {
  const { os, architecture, variant } = normalizePlatform(platform);
  return [os, architecture, ...(variant === undefined || variant === '' ? [] : [variant])].join('/');
}

/** The oldest variant of 32-bit ARM that images exist for. */
const ARM_VERSION_MIN = 5;

/**
 * Returns the platforms whose programs a machine can run, best first: its own, older variants and 32-bit programs on
 * 64-bit processors. The same order as `platforms.Only` in containerd.
 */
function runnablePlatforms(platform: Platform): Platform[] {
  const { os, architecture, variant = '' } = normalizePlatform(platform);
  const version = Number(variant.slice(1)) || 0;
  const down = (from: number, to: number): Platform[] =>
    Array.from({ length: Math.max(0, from - to + 1) }, (_all, index) => ({
      os,
      architecture,
      variant: `v${from - index}`,
    }));
  if (architecture === 'amd64')
    return [...down(version, 1), { os, architecture }, { os, architecture: '386' }];
  if (architecture === 'arm') return down(version, ARM_VERSION_MIN);
  if (architecture === 'arm64')
    return [
      ...down(version, 8),
      { os, architecture },
      ...runnablePlatforms({ os, architecture: 'arm', variant: 'v8' }),
    ];
  return [normalizePlatform(platform)];
}

/** True if the machine can run programs of the image's platform without emulation. */
export function canRunOn(image: Platform, machine: Platform): boolean {
  return runnablePlatforms(machine).some((platform) => samePlatform(platform, image));
}

/**
 * Returns the manifest in an index that suits the platform best; undefined if none does. Entries without a platform are
 * ignored, unless the index has only one entry.
 */
export function choosePlatform<Manifest extends { readonly digest: string; readonly platform?: Platform }>(
  manifests: readonly Manifest[],
  wanted: Platform,
): Manifest | undefined {
  const named = manifests.filter((item) => item.platform !== undefined);
  if (named.length === 0 && manifests.length === 1) return manifests[0];
  const offers = runnablePlatforms(wanted).map((platform) =>
    named.find((item) => samePlatform(item.platform as Platform, platform)),
  );
  return offers.find((offer) => offer !== undefined);
}

/**
 * Returns Docker's warning for an image of another platform. The container starts nevertheless, and often fails with
 * "exec format error".
 */
export function platformWarnings(image: Platform | undefined, wanted: string | undefined): string[] {
  if (!image || wanted || canRunOn(image, HOST_PLATFORM)) return [];
  return [
    `The requested image's platform (${formatPlatform(image)}) does not match the detected host platform ` +
      `(${formatPlatform(HOST_PLATFORM)}) and no specific platform was requested`,
  ];
}

/** Returns the platform named in an image config. */
export function configPlatform({ architecture, os, variant }: Platform): Platform {
  return normalizePlatform({ architecture, os, ...(variant !== undefined && variant !== '' && { variant }) });
}

export interface Platform {
  readonly architecture: string;
  readonly os: string;
  readonly variant?: string;
}
