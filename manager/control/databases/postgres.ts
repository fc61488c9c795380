import type { ContainerSpec, Mount } from '#proto/types/specs.ts';

/* What a spec tells of a PostgreSQL server. Its node checks the settings that are in effect, wherever they come from. */

const OFF = ['off', 'false', 'no', '0'];

interface Rule {
  readonly isBad: (value: string) => boolean;
  readonly effect: string;
  /** It matters only where commits wait for a standby node. */
  readonly isOfStandby?: true;
}

const RULES: Readonly<Record<string, Rule>> = {
  wal_level: { isBad: (value) => value === 'minimal', effect: 'its log could not be replayed' },
  max_wal_senders: { isBad: (value) => value === '0', effect: 'nothing could follow its log' },
  max_replication_slots: { isBad: (value) => value === '0', effect: 'it could keep no log for the follower' },
  fsync: { isBad: (value) => OFF.includes(value), effect: 'commits could be lost', isOfStandby: true },
  synchronous_commit: {
    isBad: (value) => [...OFF, 'local', 'remote_write', 'remote_apply'].includes(value),
    effect: 'commits would not wait for the standby node, or wait for ever',
    isOfStandby: true,
  },
  synchronous_standby_names: {
    isBad: () => true,
    effect: 'commits would not wait for the standby node',
    isOfStandby: true,
  },
};

/** Returns the first option of the command with which the log cannot keep its promise, and why. */
export function badOptionOf(
  { command = [], args = [] }: ContainerSpec,
  hasStandby: boolean,
): string | undefined {
  for (const [name, value] of settingsIn([...command, ...args])) {
    const rule = Object.hasOwn(RULES, name) ? RULES[name] : undefined;
    if (rule?.isBad(value) && (hasStandby || !rule.isOfStandby))
      return `${name}=${value}, with which ${rule.effect}`;
  }
  return undefined;
}

/** Reads `-c NAME=VALUE`, `-cNAME=VALUE` and `--NAME=VALUE`. The last value of a name counts. */
function settingsIn(words: readonly string[]): Map<string, string> {
  return new Map(
    words.flatMap((word, at) => {
      const text = words[at - 1] === '-c' ? word : /^(?:-c|--)(.*)/.exec(word)?.[1];
      const [, name, value = ''] = /^([\w-]+)=(.*)$/.exec(text?.trim().toLowerCase() ?? '') ?? [];
      return name === undefined ? [] : [[name.replaceAll('-', '_'), value] as const];
    }),
  );
}

/** A guess, from the paths of the official image. */
export function looksLikePostgres({ target }: Mount): boolean {
  return /^\/var\/lib\/postgresql(\/data|\/\d+\/docker)?\/?$/.test(target);
}
