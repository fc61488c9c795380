import { callApi } from '#proto/api/client.ts';
import { messageOf, refused, ShoalError } from '#proto/base/errors.ts';
import { NODE_SETTINGS } from '#proto/types/settings/table.ts';
import { askToConfirm } from '../confirm.ts';
import type { EngineClient } from '../engine-client.ts';
import type { Finding } from '../findings/finding.ts';
import { type HostFacts, readHostFacts } from '../fleet/host-facts.ts';
import { checkWith, upload } from '../fleet/install.ts';
import { Packages } from '../fleet/packages.ts';
import { onEach, openServers, type Server } from '../fleet/server.ts';
import { rememberSsh } from '../fleet/setup.ts';
import { printTable } from '../output.ts';
import { withProgress } from '../progress/waiting.ts';
import { readUpgradeFacts } from './facts.ts';
import { upgradeNode } from './node-step.ts';
import { BACKUP, planUpgrade, type UpgradeNode, whyNoUpgrade } from './plan.ts';

export interface ApplyOpts {
  readonly package: readonly string[];
  readonly yes: boolean;
  readonly dryRun: boolean;
}

interface Reached {
  readonly server: Server;
  readonly facts: HostFacts;
}

type Step = UpgradeNode & Reached;

/** The passphrase is beside the file and as secret as the manager's own keys. With it, the backup contains the secrets. */
const BACK_UP = `
  umask 077
  mkdir -p /var/backups/shoal
  file=/var/backups/shoal/before-$1-$(date -u +%Y%m%d-%H%M%S)
  head -c 24 /dev/urandom | base64 >"$file.passphrase"
  shoal swarm backup --passphrase-file "$file.passphrase" "$file" >/dev/null
  echo "$file"`;

/** `shoal upgrade apply`. The versions of the nodes are its only state, so a second run continues. */
export async function applyUpgrade(
  names: readonly string[],
  opts: ApplyOpts,
  loggedIn: () => EngineClient,
): Promise<void> {
  using stack = new DisposableStack();
  const packages = stack.use(new Packages(opts.package));
  const target = packages.version;
  const given = await reach(names, stack);
  const client = given.find(({ facts }) => facts.member?.isManager)?.server.client ?? loggedIn();
  const { steps, risks } = planUpgrade(await readUpgradeFacts(client, target));
  if (steps.every(({ isDone }) => isDone)) return console.log(`All nodes run ${target}.`);
  const reached = [...given, ...(await reach(await storedAddresses(client, given), stack))];
  const all = withServers(steps, reached);
  const open = all.filter(({ release }) => release !== target);
  const { AutoLock } = await callApi(client, 'GET /shoal/raft');
  refuseFor([
    ...all.flatMap((step) => faultsOf(step, packages)),
    ...(AutoLock ? [AUTOLOCK] : []),
    ...strangers(given, all),
  ]);
  printTable(
    ['STEP', 'NODE', 'ROLE', 'HOST', 'VERSION'],
    open.map(({ name, role, server, release }, at) => [
      `${at + 1}`,
      name,
      role,
      server.name,
      `${release} → ${target}`,
    ]),
  );
  for (const { what, advice } of risks.filter((risk) => risk !== BACKUP))
    console.log(`\nRisk: ${what}\n  → ${advice}`);
  if (opts.dryRun) return;
  if (!(await askToConfirm('\nUpgrade them?', opts.yes)))
    throw new ShoalError('CANCELLED', 'nothing was changed');
  const paths = await checkByNewVersion(open, packages);
  const managers = all.filter(({ role }) => role !== 'worker').map(({ server }) => server);
  const keeper = managers[0] as Server;
  const backup = await withProgress('backing the managers up', keeper.run(BACK_UP, { args: [target] }));
  console.log(`Backup: ${backup} on ${keeper.name}, with its passphrase beside it.`);
  for (const [at, step] of open.entries()) {
    await upgradeNode(step, { path: paths[at] as string, target, managers });
    console.log(`${step.name} runs ${target}.`);
  }
  for (const { facts, server } of given)
    await rememberSsh(keeper.client, facts.member?.nodeId ?? '', server.name);
  console.log(`All nodes run ${target}.`);
}

const AUTOLOCK =
  'managers would stay locked after their restart: turn autolock off for the upgrade, or upgrade and unlock them by hand';

async function reach(names: readonly string[], stack: DisposableStack): Promise<Reached[]> {
  return await onEach(await openServers(names, stack), async (server, show) => {
    show('checking');
    return { server, facts: await readHostFacts(server) };
  });
}

async function storedAddresses(client: EngineClient, given: readonly Reached[]): Promise<string[]> {
  const nodes = await callApi(client, 'GET /nodes');
  const others = nodes.filter(
    ({ ID, Status }) => Status.State === 'ready' && !given.some(({ facts }) => facts.member?.nodeId === ID),
  );
  return others.flatMap(({ Spec }) => Spec.Labels?.[NODE_SETTINGS.sshAddress.label] ?? []);
}

function withServers(nodes: readonly UpgradeNode[], reached: readonly Reached[]): Step[] {
  const found = nodes.map((node) => ({
    node,
    host: reached.find(({ facts }) => facts.member?.nodeId === node.id),
  }));
  refuseFor(
    found.flatMap(({ node: { name, state }, host }) => {
      if (state !== 'ready') return `${name}: the node is ${state}: start it, or remove it`;
      return host
        ? []
        : `${name}: it is not known how to reach this node by SSH: name it, as in "shoal upgrade apply root@${name}"`;
    }),
  );
  return found.map(({ node, host }) => ({ ...node, ...(host as Reached) }));
}

function faultsOf(
  { name, release, role, isReachable, facts }: Step,
  { version, architectures }: Packages,
): string[] {
  const faults = [
    role !== 'worker' && !isReachable && 'the manager is missing from the quorum: see "shoal swarm status"',
    ...(release === version
      ? []
      : [
          whyNoUpgrade(release, version),
          facts.hasOtherShoal && 'Shoal is not installed from the Debian package: upgrade it by hand',
          !facts.hasOtherShoal &&
            !architectures.includes(facts.architecture) &&
            `there is no package for its processor, ${facts.architecture}: give one with --package`,
        ]),
  ];
  return faults.filter(Boolean).map((fault) => `${name}: ${fault}`);
}

function strangers(given: readonly Reached[], steps: readonly Step[]): string[] {
  const others = given.filter(({ server }) => !steps.some((step) => step.server === server));
  return others.map(({ server }) => `${server.name}: it is no node of this cluster, or is named twice`);
}

function refuseFor(faults: readonly string[]): void {
  if (faults.length > 0) throw refused(`${faults.join('\n')}\nNothing was changed.`);
}

/** Uploads the package to all, and returns its paths. */
async function checkByNewVersion(steps: readonly Step[], packages: Packages): Promise<string[]> {
  const check = async (server: Server, show: (step: string) => void): Promise<string> => {
    const { facts } = steps.find((step) => step.server === server) as Step;
    show('uploading the package');
    const path = await upload(server, await packages.fileFor(facts.architecture));
    show(`checking settings and machine with ${packages.version}`);
    const errors = (JSON.parse(await checkWith(server, path)) as Finding[]).filter(
      ({ level }) => level === 'error',
    );
    if (errors.length > 0) throw refused(errors.map(({ what, advice }) => `${what}: ${advice}`).join('; '));
    return path;
  };
  return await onEach(
    steps.map(({ server }) => server),
    check,
  ).catch((error: unknown) => {
    throw refused(`${messageOf(error)}\nNo node was upgraded.`, { cause: error });
  });
}
