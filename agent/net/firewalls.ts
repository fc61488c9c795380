import { messageOf } from '#proto/base/errors.ts';
import type { FirewallPrograms } from '../core/linux/net/firewall-programs.ts';
import { closedPortsProblem, outputOf, trustDevices } from './firewalld.ts';
import {
  type FirewallAction,
  type ForeignChain,
  iptablesScript,
  type NftChain,
  nftChainScript,
  readChains,
} from './plan/firewalls.ts';
import type { InstanceNames } from './plan/names.ts';
import {
  iptablesExemption,
  nftExemption,
  TAILSCALE_CHAINS,
  tailscaleChains,
} from './plan/state/tailscale.ts';

export interface FirewallState {
  /** Descriptions of firewalls that block containers and could not be changed. */
  readonly problems: readonly string[];
}

export interface AdaptOpts {
  readonly names: InstanceNames;
  readonly presence: FirewallAction;
  /** Devices for firewalld's trusted zone, for the case that firewalld owns its table. */
  readonly devices: readonly string[];
  /** The ports on which HAProxy listens, for the same case. */
  readonly ingressPorts?: readonly number[];
}

/**
 * Adds or removes Shoal's rules in Tailscale's chains and in those other firewalls of the machine that deny by default.
 * Changes no other rules.
 */
export async function adaptFirewalls(opts: AdaptOpts, programs: FirewallPrograms): Promise<FirewallState> {
  const { names, presence } = opts;
  const allChains = await listChains(programs);
  const { foreign } = readChains(allChains, names);
  const problems: string[] = [];
  const attempt = async (where: string, work: () => Promise<void>): Promise<void> => {
    await work().catch((error: unknown) => problems.push(problemOf(where, messageOf(error))));
  };
  const tables = Map.groupBy(
    foreign.filter(({ byIptables }) => !byIptables),
    ({ family, table }) => `${family} ${table}`,
  );
  for (const [table, chains] of tables)
    await attempt(`table ${table}`, async () => {
      const problem = await adaptTable(opts, programs, chains);
      if (problem !== undefined) problems.push(problem);
    });
  for (const family of ['ip', 'ip6'] as const) {
    const variants = [
      ...(foreign.some((chain) => chain.byIptables && chain.family === family) ? ['nft'] : []),
      ...(programs.legacyFamilies().includes(family) ? ['legacy'] : []),
    ];
    for (const variant of variants) {
      const program = `${family}tables-${variant}`;
      await attempt(`table filter of ${program}`, () =>
        adaptIptables(names, programs, { family, program, presence }),
      );
    }
  }
  for (const chain of tailscaleChains(allChains))
    await attempt(`chain ${chain.name} of Tailscale`, () => exemptFromChain(opts, programs, chain));
  return { problems };
}

/** Whether a daemon with another data root has a table on this machine. */
export async function hasOtherInstances(names: InstanceNames, programs: FirewallPrograms): Promise<boolean> {
  return readChains(await listChains(programs), names).shared;
}

function listChains(programs: FirewallPrograms): Promise<string> {
  return outputOf(programs, ['nft', '-j', 'list', 'chains']);
}

function problemOf(where: string, reason: string): string {
  return (
    `Containers may not reach the network: the firewall ${where} denies by default, and Shoal could not add its ` +
    `rules there (${reason.trim().split('\n')[0]})`
  );
}

/** Changes all chains of a table in one transaction. Returns a problem that is left to the administrator. */
async function adaptTable(
  { names, presence, devices, ingressPorts = [] }: AdaptOpts,
  programs: FirewallPrograms,
  chains: readonly ForeignChain[],
): Promise<string | undefined> {
  const scripts: string[] = [];
  for (const chain of chains) {
    scripts.push(nftChainScript(names, chain, await listChain(programs, chain), presence) ?? '');
  }
  const script = scripts.join('');
  const isFirewalld = chains[0]?.table === 'firewalld';
  try {
    if (script !== '') await outputOf(programs, ['nft', '-f', '-'], script);
    else if (isFirewalld && presence === 'leave') await trustDevices(programs, devices, presence);
    return undefined;
  } catch (error) {
    if (!isFirewalld || !/Operation not permitted/.test(messageOf(error))) throw error;
    await trustDevices(programs, devices, presence);
    return await closedPortsProblem(programs, ingressPorts);
  }
}

async function adaptIptables(
  names: InstanceNames,
  programs: FirewallPrograms,
  how: { readonly family: 'ip' | 'ip6'; readonly program: string; readonly presence: FirewallAction },
): Promise<void> {
  const listing = {
    forward: await outputOf(programs, [how.program, '-S', 'FORWARD']),
    input: await outputOf(programs, [how.program, '-S', 'INPUT']),
  };
  await maybeRestore(programs, how.program, iptablesScript(names, how.family, listing, how.presence));
  // The caller finds Tailscale's other chains with nft, which does not list those of iptables-legacy.
  if (how.program !== 'iptables-legacy') return;
  const jumps = `${listing.input}\n${listing.forward}`;
  for (const chain of TAILSCALE_CHAINS.filter((name) => jumps.includes(`-j ${name}`))) {
    const rules = await outputOf(programs, [how.program, '-S', chain]);
    await maybeRestore(programs, how.program, iptablesExemption(names, chain, rules, how.presence));
  }
}

/**
 * Exempts Shoal's packets from a Tailscale chain. Uses iptables if possible, because iptables cannot read rules that
 * were added with `nft`.
 */
async function exemptFromChain(
  { names, presence }: AdaptOpts,
  programs: FirewallPrograms,
  chain: NftChain,
): Promise<void> {
  const program = 'iptables-nft';
  const isFilter = chain.family === 'ip' && chain.table === 'filter';
  const rules = isFilter
    ? await outputOf(programs, [program, '-S', chain.name]).catch(() => undefined)
    : undefined;
  if (rules !== undefined)
    return await maybeRestore(programs, program, iptablesExemption(names, chain.name, rules, presence));
  const script = nftExemption(names, chain, await listChain(programs, chain), presence);
  if (script !== undefined) await outputOf(programs, ['nft', '-f', '-'], script);
}

function listChain(programs: FirewallPrograms, { family, table, name }: NftChain): Promise<string> {
  return outputOf(programs, ['nft', '-j', 'list', 'chain', family, table, name]);
}

async function maybeRestore(
  programs: FirewallPrograms,
  program: string,
  script: string | undefined,
): Promise<void> {
  if (script !== undefined)
    await outputOf(programs, [`${program}-restore`, '--noflush', '--wait', '5'], script);
}
