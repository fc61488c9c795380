import { Option } from 'commander';
import type { Transport } from '#proto/api/client.ts';
import { refused } from '#proto/base/errors.ts';
import { parseAcceptances } from '#proto/types/acceptance.ts';
import { clusterName } from './cluster-name.ts';
import { harmless } from './terminal.ts';

const SHORT = { hint: '[y/N]', consent: /^y(es)?$/i };
const SPELLED = { hint: 'Type "yes" to continue:', consent: /^yes$/i };

/** What a user must type, and what happens with neither a terminal nor `--yes`. */
const STAKES = {
  /** Another command can undo it. */
  reversible: { ...SHORT, unattended: 'continue' },
  /** It replaces or deletes data, and scripts rely on not being asked, as with `docker volume rm`. */
  data: { ...SPELLED, unattended: 'warn' },
  /** It deletes data, or changes servers or the managers. */
  critical: { ...SPELLED, unattended: 'refuse' },
} as const;

export type Stake = keyof typeof STAKES;

/** The client of the cluster that is changed; or, where there is none to ask, the words that stand for it. */
export type Target = Transport | string;

/** The option of every command that calls `confirm`. */
export function yesOption(): Option {
  return new Option('-y, --yes', 'do not ask for confirmation').default(false);
}

/** The option of every command that can have a danger. */
export function acceptOption(): Option {
  return new Option(
    '--accept <danger:name>',
    'go on despite this danger, such as second-writer:db; --yes accepts none',
  ).argParser((list: string, earlier: string[] | undefined) => [
    ...(earlier ?? []),
    ...parseAcceptances([list]),
  ]);
}

export interface AcceptOpts {
  readonly yes?: boolean | undefined;
  readonly accept?: readonly string[] | undefined;
}

export function mayAsk({ yes }: AcceptOpts): boolean {
  return !yes && isAttended();
}

/** Asks about each of these dangers. Returns false if the user declines one, or cannot be asked. */
export async function askAboutDangers(
  target: Target,
  acceptances: readonly string[],
  opts: AcceptOpts,
): Promise<boolean> {
  for (const acceptance of acceptances)
    if (!mayAsk(opts) || !(await confirm(target, 'critical', `Accept the danger ${acceptance}?`, {})))
      return false;
  return true;
}

/** Whether a user can see a question and answer it. */
function isAttended(): boolean {
  return Boolean(process.stdin.isTTY && process.stderr.isTTY);
}

/** Returns whether a command may continue. The question is shown after the cluster's name. */
export async function confirm(
  target: Target,
  stake: Stake,
  question: string,
  { yes }: { readonly yes?: boolean | undefined },
): Promise<boolean> {
  if (yes) return true;
  const { hint, consent, unattended } = STAKES[stake];
  if (unattended === 'continue' && !isAttended()) return true;
  const place = typeof target === 'string' ? target : `Cluster ${await clusterName(target)}`;
  const text = harmless(`${place}: ${question}`);
  if (process.stdin.isTTY) {
    const line = await askLine(`${text} ${hint} `);
    if (!consent.test(line) && SHORT.consent.test(line)) console.error('This needs the whole word "yes".');
    return consent.test(line);
  }
  if (unattended === 'refuse')
    throw refused(
      `a confirmation is needed, but there is no terminal: use --yes to continue without it\n${text}`,
    );
  console.error(`Warning: there is no terminal and no --yes, so this is taken as confirmed. ${text}`);
  return true;
}

/** Returns the line that the user types at the terminal; an empty one after Ctrl-C or Ctrl-D. */
export async function askLine(prompt: string): Promise<string> {
  const { createInterface } = await import('node:readline/promises');
  const output = process.stdout.isTTY && !process.stderr.isTTY ? process.stdout : process.stderr;
  const reader = createInterface({ input: process.stdin, output });
  const closed = new Promise<undefined>((resolve) => reader.once('close', () => resolve(undefined)));
  try {
    const line = await Promise.race([reader.question(prompt).catch(() => undefined), closed]);
    if (line === undefined) output.write('\n');
    return line?.trim() ?? '';
  } finally {
    reader.close();
  }
}
