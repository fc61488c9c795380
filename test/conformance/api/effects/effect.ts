import type { ExecutionContext } from 'ava';
import type { Inputs } from '#deploy/package/manual/api-inputs.ts';
import type { ContainerBody, EffectLab } from './lab.ts';

/** A test of what inputs do. It fails unless its requests contain all of them. */
export interface Effect {
  readonly title: string;
  readonly inputs: Inputs;
  readonly check: (t: ExecutionContext, lab: EffectLab) => Promise<void>;
}

export function effect(title: string, inputs: Inputs, check: Effect['check']): Effect {
  return { title, inputs, check };
}

/** Fields of a body, and what a script prints in a container that has them. */
export interface Probe {
  readonly inputs: string;
  readonly body: ContainerBody;
  readonly script: string;
  readonly prints: RegExp;
}

/** The values of filters, each with the objects that it selects, separated by spaces. */
export type Selections = Readonly<Record<string, readonly [value: string, selected: string]>>;

/** Checks each filter of a list by itself. `list` returns the names of the selected objects. */
export async function checkFilters(
  t: ExecutionContext,
  list: (filters: Readonly<Record<string, readonly string[]>>) => Promise<readonly string[]>,
  selections: Selections,
): Promise<void> {
  for (const [key, [value, selected]] of Object.entries(selections))
    t.is((await list({ [key]: [value] })).toSorted().join(' '), selected, `filter ${key}=${value}`);
}

/** Times for the filter `until`, in seconds since 1970. */
export const LONG_AGO = '1';
export const FAR_AHEAD = '9000000000';

export const MIB = 1024 * 1024;

/** A script that prints the capability CAP_CHOWN as 1 and CAP_NET_ADMIN as 4096, added up. */
export const CAPABILITIES = 'echo $((0x$(awk "/CapEff/ {print \\$2}" /proc/self/status) & 4097))';

/** A seccomp profile that forbids new folders. */
export const NO_MKDIR = JSON.stringify({
  defaultAction: 'SCMP_ACT_ALLOW',
  syscalls: [{ names: ['mkdir', 'mkdirat'], action: 'SCMP_ACT_ERRNO' }],
});
