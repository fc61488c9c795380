import { Command } from 'commander';
import { clientFor } from '../../cli/context.ts';
import type { Finding } from '../../cli/findings/finding.ts';
import { printJson } from '../../cli/output.ts';
import { printable } from '../../cli/printable.ts';
import { withProgress } from '../../cli/progress/waiting.ts';
import { findConditions } from './conditions.ts';
import { findClusterProblems } from './problems.ts';

const MARKS = { error: 'ERROR  ', warning: 'WARNING', ok: 'ok     ' } as const;

/** `shoal doctor`: says what hinders Shoal on this machine, before or after the daemon's first start. */
export function doctorCommand(): Command {
  return new Command('doctor')
    .description('Check this machine, its connections to the other nodes, and what runs on the cluster')
    .option('--data-root <folder>', "the daemon's data root", '/var/lib/shoal')
    .option('--json', 'print the findings as JSON', false)
    .action(async (opts: { dataRoot: string; json: boolean }, command: Command) => {
      const findings = await withProgress('checking', findAll(opts.dataRoot, command));
      if (opts.json) printJson(findings);
      else for (const finding of findings) console.log(lineOf(finding));
      if (findings.some(({ level }) => level === 'error')) process.exitCode = 1;
    });
}

async function findAll(dataRoot: string, command: Command): Promise<Finding[]> {
  const { readClusterFacts, readMachineFacts } = await import('./facts.ts');
  const { diagnose } = await import('./checks.ts');
  const { findVolumeProblems } = await import('./volumes.ts');
  const { findIngressProblems } = await import('./ingress.ts');
  const cluster = await readClusterFacts(clientFor(command));
  const facts = {
    ...(await readMachineFacts(dataRoot)),
    ...(cluster === undefined ? {} : { cluster }),
  };
  return [
    ...diagnose(facts),
    ...(await findIngressProblems(clientFor(command))),
    ...(await findConditions(clientFor(command))),
    ...(await findClusterProblems(clientFor(command))),
    ...(await findVolumeProblems(clientFor(command))),
  ];
}

function lineOf({ level, what, advice }: Finding): string {
  return `${MARKS[level]} ${printable(what)}${advice === undefined ? '' : `\n        → ${printable(advice)}`}`;
}
