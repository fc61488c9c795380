import { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import { type ClusterDisks, DISK_PART_NAMES, DISK_PARTS } from '#proto/api/node.ts';
import { invalid } from '#proto/base/errors.ts';
import { inodeWarningOf } from '#proto/text/inodes.ts';
import { clientFor } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';
import { humanSize, printJson, printTable } from '../output.ts';
import { printable } from '../printable.ts';
import { withProgress } from '../progress/waiting.ts';

interface DfOpts {
  readonly local?: true;
  readonly json?: true;
  readonly quiet?: true;
}

type NodeDisk = ClusterDisks['Nodes'][number];

const NOTE = `
The exit status is 1 if a node did not respond.`;

/** `DiskFull` lasts at most until this much is free. */
const FULL_BELOW_BYTES = 64 * 2 ** 20;
const FULL_NOTE = `
A node with a full disk starts no new task, so "docker service update" may stop the old task and then wait for space.
Add --detach to it, and run "docker rm" as soon as the old task has stopped.`;

/** `shoal df`. */
export function dfCommand(): Command {
  return new Command('df')
    .argument('[node]')
    .option('--local', 'only the node of this daemon; the default on a node that is no manager')
    .option('--json', 'print the reply of the API')
    .option('-q, --quiet', 'print only the names of the nodes that have responded')
    .addHelpText('after', NOTE)
    .action(async (node: string | undefined, opts: DfOpts, command: Command) => {
      if (opts.local && node !== undefined) throw invalid('give either a node or --local');
      const disks = await withProgress('measuring the disks', readDisks(clientFor(command), node, opts));
      if (opts.json) printJson(disks);
      else if (opts.quiet) for (const { Node } of disks.Nodes) console.log(printable(Node));
      else printDisks(disks);
      for (const disk of disks.Nodes) {
        const warning = inodeWarningOf(disk);
        if (warning) console.error(`WARNING: ${printable(`${disk.Node}: ${warning}`, process.stderr)}`);
      }
      for (const missing of disks.Missing)
        console.error(`WARNING: ${printable(missing.Error, process.stderr)}`);
      if (disks.Missing.length > 0) process.exitCode = 1;
    });
}

async function readDisks(
  client: EngineClient,
  node: string | undefined,
  opts: DfOpts,
): Promise<ClusterDisks> {
  if (node !== undefined) return callApi(client, 'GET /shoal/disks', { query: { node } });
  const { Name, Swarm } = await callApi(client, 'GET /info');
  if (Swarm.ControlAvailable && !opts.local) return callApi(client, 'GET /shoal/disks');
  return { Nodes: [{ Node: Name, ...(await callApi(client, 'GET /shoal/disk')) }], Missing: [] };
}

function printDisks({ Nodes: disks, Missing }: ClusterDisks): void {
  const [first] = disks;
  if (first === undefined) return;
  printTable(
    ['NODE', 'SIZE', 'FREE', ...DISK_PARTS.map((part) => DISK_PART_NAMES[part].toUpperCase())],
    disks.map(({ Node, Size, Free, Parts }) => [
      Node,
      ...[Size, Free, ...DISK_PARTS.map((part) => Parts[part])].map((bytes) => humanSize(bytes)),
    ]),
  );
  if (disks.length + Missing.length > 1) console.log('\nThe largest items of a node: shoal df NODE');
  else printLargest(first);
}

function printLargest({ Node, Path, Largest, Free, Inodes }: NodeDisk): void {
  if (Largest.length === 0) return;
  console.log(
    `\n${printable(`The largest items in ${Path}. Run the commands on ${Node}, and "docker service" on a manager.`)}`,
  );
  printTable(
    ['SIZE', 'PART', 'NAME', 'TO FREE IT'],
    Largest.map(({ Size, Part, Name, Command = '(a container uses it)' }) => [
      humanSize(Size),
      DISK_PART_NAMES[Part],
      Name,
      Command,
    ]),
  );
  const hasTasks = Largest.some(({ Command }) => Command?.startsWith('docker service '));
  if (hasTasks && (Free < FULL_BELOW_BYTES || Inodes?.Low)) console.log(FULL_NOTE);
}
