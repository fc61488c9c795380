import { join } from 'node:path';
import { runProgram } from '#agent/core/linux/net/net-program.ts';
import { systemClock } from '#proto/base/clock.ts';
import { messageOf, refused } from '#proto/base/errors.ts';
import { findProgram, isExecutable } from '#proto/base/find-program.ts';

/** The oldest supported version of each program. Older versions fail or omit a protection. */
export const VERSIONS_MIN = {
  // Older ones ignore the seccomp filter of a container (before 0.18) and read-only mounts of folders (before 1.4).
  crun: '1.8',
  // Older ones lack flags that the daemon passes.
  conmon: '2.0.25',
  // Older ones cannot read rules from the daemon's socket.
  nft: '1.0.2',
} as const;
type ProgramName = keyof typeof VERSIONS_MIN;

/** Folder of the programs that are bundled with Shoal's tar archive. */
const BUNDLED = join(import.meta.dirname, '../../linux/bin');

/** Why a program of this machine cannot be used. */
export interface ProgramFault {
  readonly what: string;
  readonly advice: string;
}

/** Returns the path of a program. A bundled program is preferred, because the machine's own may be too old. */
export function runtimeProgram(name: 'crun' | 'conmon'): string | undefined {
  return [join(BUNDLED, name)].find(isExecutable) ?? findProgram(name);
}

/** Returns the paths of HAProxy. The machine's comes first, because it gets the distribution's security updates. */
export function haproxyPrograms(): string[] {
  return [findProgram('haproxy') ?? [], join(BUNDLED, 'haproxy')].flat().filter(isExecutable);
}

/** Throws FAILED_PRECONDITION, with the remedy, unless the daemon can use crun, conmon and nft. */
export async function requirePrograms(): Promise<void> {
  const faults = await programFaults();
  if (faults.length === 0) return;
  throw refused(faults.map(({ what, advice }) => `${what}: ${advice}`).join('\n'));
}

/** Runs each program as the daemon finds it, and returns what is wrong with them. */
export async function programFaults(): Promise<ProgramFault[]> {
  const faults = await Promise.all([
    tryProgram('crun', runtimeProgram('crun')),
    tryProgram('conmon', runtimeProgram('conmon')),
    tryProgram('nft', findProgram('nft') && 'nft'),
  ]);
  return faults.filter((fault) => fault !== undefined);
}

async function tryProgram(name: ProgramName, path: string | undefined): Promise<ProgramFault | undefined> {
  if (path === undefined) return { what: `the program ${name} is missing`, advice: remedy(name) };
  return programFaultIn(name, path, await versionOutput(path));
}

function versionOutput(path: string): Promise<string> {
  return runProgram(undefined, [path, '--version'], '', { clock: systemClock }).then(
    ({ stdout, stderr }) => stdout || stderr,
    messageOf,
  );
}

function versionIn(name: ProgramName, output: string): string | undefined {
  return new RegExp(`^${name}(?: version |ables v)(\\d+(?:\\.\\d+)+)`, 'm').exec(output)?.[1];
}

/** Returns the version of the daemon's crun; undefined without a working one. */
export async function crunVersion(): Promise<string | undefined> {
  const path = runtimeProgram('crun');
  return path === undefined ? undefined : versionIn('crun', await versionOutput(path));
}

/** Returns what is wrong with a program that prints `output` for `--version`; undefined if it can be used. */
export function programFaultIn(name: ProgramName, path: string, output: string): ProgramFault | undefined {
  const advice = remedy(name);
  const version = versionIn(name, output);
  if (version === undefined)
    return {
      what: `${path} is no working ${name}: for --version it prints "${output.split('\n')[0]}"`,
      advice,
    };
  if (isOlder(version, VERSIONS_MIN[name]))
    return { what: `${path} is too old: it has version ${version}`, advice };
  if (name === 'crun' && !output.includes('+SECCOMP'))
    return {
      what: `${path} was built without seccomp, so it cannot filter the system calls of containers`,
      advice,
    };
  return undefined;
}

export function isOlder(version: string, than: string): boolean {
  const parts = version.split('.').map(Number);
  const differences = than.split('.').map((part, at) => (parts[at] ?? 0) - Number(part));
  return (differences.find((difference) => difference !== 0) ?? 0) < 0;
}

function remedy(name: ProgramName): string {
  const source = name === 'nft' ? 'nftables' : name;
  return `install the package ${source} in version ${VERSIONS_MIN[name]} or later, or install Shoal from its archive, which contains it`;
}
