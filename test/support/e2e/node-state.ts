import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { readCgroupLayout } from '#agent/core/linux/cgroups/cgroup-layout.ts';
import { readMounts } from '#agent/core/linux/files/mounts.ts';
import type { LocalNode } from '#deploy/local/daemon.ts';
import { namespaceOf, runCommand } from '#deploy/local/lan.ts';
import { instanceOf } from '#deploy/node/data-root/instance.ts';
import { namesIn } from '../processes.ts';

/** An absolute path, because an npm package has a program of the same name. */
const NFT = '/usr/sbin/nft';
/** Nodes announce their own addresses at unpredictable times. */
const NODE_ADDRESSES = /\tset nodeips \{[\s\S]*?\n\t\}\n/;

/** Returns a node's containers, networks and published ports in comparable text. */
export async function nodeState(node: LocalNode): Promise<Record<string, string[]>> {
  const inside = (...command: string[]): Promise<string> =>
    runCommand(['nsenter', `--net=/run/netns/${namespaceOf(node.cluster, node.name)}`, ...command]);
  const [links, rules, routes, neighbours, tables] = await Promise.all([
    inside('ip', '-o', 'link'),
    inside('ip', 'rule'),
    inside('ip', '-4', 'route', 'show', 'table', 'all'),
    inside('ip', 'neigh', 'show', 'nud', 'permanent'),
    inside(NFT, 'list', 'ruleset'),
  ]);
  return {
    links: lines(links).map((line) => line.split(': ')[1] ?? ''),
    rules: lines(rules),
    // The kernel removes the last container's link at an unpredictable time.
    routes: lines(routes.replaceAll(/ linkdown\b/g, '')),
    neighbours: lines(neighbours),
    tables: lines(tables.replace(NODE_ADDRESSES, '')),
    mounts: mountsOf(node),
    groups: groupsOf(node),
    namespaces: namesIn(join(node.execRoot, 'netns')).sort(),
  };
}

function lines(text: string): string[] {
  return text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '')
    .sort();
}

function mountsOf({ dataRoot, execRoot }: LocalNode): string[] {
  const targets = readMounts().map(({ target }) => target);
  return targets
    .filter((target) => [dataRoot, execRoot].some((root) => target.startsWith(`${root}/`)))
    .sort();
}

function groupsOf({ dataRoot }: LocalNode): string[] {
  return readCgroupLayout().roots.flatMap((root) => {
    const folder = join(root, 'shoal', instanceOf(dataRoot));
    return folders(folder).map((name) => join(folder, name));
  });
}

function folders(path: string): string[] {
  if (!existsSync(path)) return [];
  const found = readdirSync(path, { withFileTypes: true });
  return found.filter((entry) => entry.isDirectory()).map(({ name }) => name);
}
