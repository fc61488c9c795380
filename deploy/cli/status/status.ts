import { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { NodeStatusView, ProblemView, ServiceStatusView, StatusView } from '#proto/api/observing.ts';
import { humanAge } from '#proto/text/age.ts';
import { driftText } from '#proto/text/drift.ts';
import { troubleshootingLink } from '#proto/text/troubleshooting.ts';
import { withoutBackupLine } from '#proto/text/volumes.ts';
import { clientFor } from '../context.ts';
import { errorText } from '../error-text.ts';
import { printJson } from '../output.ts';
import { printable } from '../printable.ts';

/** The exit statuses of the Monitoring Plugins, which Nagios, Icinga and others expect. */
const EXIT_STATUS = { ok: 0, warning: 1, error: 2, unknown: 3 } as const;

/** `shoal status`: shows what is wrong now, and then the cluster in a few lines. */
export function statusCommand(): Command {
  return new Command('status')
    .showHelpAfterError('For one stack: shoal stack ps STACK\nFor one service: shoal service ps SERVICE')
    .option('--all', 'list all problems and stacks, not only the first that fit a screen', false)
    .option('--json', 'print the reply of the API', false)
    .option('-q, --quiet', 'print nothing', false)
    .addHelpText(
      'after',
      '\nThe exit status is 0 without problems, 1 with warnings, 2 with errors, and 3 if no manager responds.',
    )
    .action(async (opts: { all: boolean; json: boolean; quiet: boolean }, command: Command) => {
      try {
        const status = await callApi(clientFor(command), 'GET /shoal/status');
        process.exitCode = EXIT_STATUS[status.Level];
        if (opts.json) printJson(status);
        else if (!opts.quiet)
          console.log(
            statusLines(status, Date.now(), opts.all)
              .map((line) => printable(line))
              .join('\n'),
          );
      } catch (error) {
        console.error(errorText(error));
        process.exitCode = EXIT_STATUS.unknown;
      }
    });
}

const MARKS = { error: 'ERROR  ', warning: 'WARNING' } as const;
const INDENT = ' '.repeat(MARKS.error.length + 1);
/** What fits a screen. */
const SHOWN = { problems: 8, effects: 4, stacks: 12, changes: 4 };

/** Returns the text of `shoal status`. Its first line is the one that monitors show. */
export function statusLines(status: StatusView, nowMs: number, isAll: boolean): string[] {
  const { Problems, Deployments, Nodes, Services, WithoutBackup, Drift = [] } = status;
  const cut = (blocks: readonly string[][], what: keyof typeof SHOWN, indent = ''): string[] => {
    const rest = isAll ? 0 : Math.max(0, blocks.length - SHOWN[what]);
    const more = rest > 0 ? [`${indent}and ${rest} more ${what}: shoal status --all`] : [];
    return [...blocks.slice(0, blocks.length - rest).flat(), ...more];
  };
  const age = (since: string): string => humanAge(Date.parse(since), nowMs).toLowerCase();
  const problemLines = ({ Kind, Level, Summary, Since, Cause, Effects, Next }: ProblemView): string[] => [
    `${MARKS[Level]} ${Summary}${Since ? ` (${age(Since)})` : ''}`,
    `${INDENT}cause:  ${Cause}`,
    ...cut(
      Effects.map((effect) => [`${INDENT}effect: ${effect.Summary}`]),
      'effects',
      INDENT,
    ),
    `${INDENT}next:   ${Next}`,
    `${INDENT}help:   ${troubleshootingLink(Kind)}`,
    '',
  ];
  return [
    ...(Problems.length === 0 ? ['No problems.', ''] : cut(Problems.map(problemLines), 'problems')),
    ...Deployments.map(
      ({ Stack, Number: number, Stage, Since }) =>
        `Deployment ${number} of ${Stack}: ${Stage} for ${age(Since)}`,
    ),
    nodesLine(Nodes),
    ...rebootLines(Nodes),
    `Services: ${tally(Services.map(({ Health }) => Health))}`,
    ...cut(
      stackLines(Services).map((line) => [line]),
      'stacks',
      '  ',
    ),
    ...cut(
      Drift.map((each) => [`Drift:    ${driftText(each)}`]),
      'changes',
      '  ',
    ),
    ...(WithoutBackup ? [`Data:     ${withoutBackupLine(WithoutBackup)}`] : []),
  ];
}

function rebootLines(nodes: readonly NodeStatusView[]): string[] {
  const named = (state: NodeStatusView['Reboot']): string =>
    nodes
      .filter(({ Reboot }) => Reboot === state)
      .map(({ Name }) => Name)
      .join(', ');
  const [running, needed] = [named('running'), named('needed')];
  return [
    ...(running ? [`Reboot:   running on ${running}`] : []),
    ...(needed ? [`Reboot:   needed by ${needed}: shoal node reboot --needed`] : []),
  ];
}

function nodesLine(nodes: readonly NodeStatusView[]): string {
  const states = nodes.map(({ State, Availability, Drain }) =>
    Availability === 'active' ? State : `${State} (${Drain ?? Availability})`,
  );
  const managers = nodes.filter(({ Role }) => Role !== 'worker');
  const names = managers.map(({ Name, Role }) => (Role === 'leader' ? `${Name} (leader)` : Name));
  const risk = managers.length === 2 ? '. Losing either loses the quorum: promote a third' : '';
  return `Nodes:    ${tally(states)}; managers: ${names.join(', ')}${risk}`;
}

function stackLines(services: readonly ServiceStatusView[]): string[] {
  const stacks = Map.groupBy(services, ({ Stack }) => Stack ?? '(no stack)');
  const width = Math.max(...stacks.keys().map(({ length }) => length));
  return [...stacks].map(
    ([name, own]) => `  ${name.padEnd(width)}  ${tally(own.map(({ Health }) => Health))}`,
  );
}

/** Returns a text such as `4 running, 1 completed`. */
function tally(words: readonly string[]): string {
  const groups = [...Map.groupBy(words, (word) => word)].sort(([, a], [, b]) => b.length - a.length);
  return groups.map(([word, { length }]) => `${length} ${word}`).join(', ') || 'none';
}
