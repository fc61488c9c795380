/**
 * `npm start`: a real cluster on this machine, and one service's whole life on it with `shoal deploy`, under load by HTTPS.
 *   --once       take everything down at the end; exit 0 only if all converged and no request failed
 *   --json FILE  where the report goes (default: shoal-demo.json in the temporary directory)
 *   --name NAME  of the cluster (default: demo)
 */
import { copyFile, mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { messageOf } from '#proto/base/errors.ts';
import { type LocalCluster, removeLocalCluster, startLocalCluster } from '../local/cluster.ts';
import { consoleText, enableConsole } from '../local/console.ts';
import type { LocalNode } from '../local/daemon.ts';
import { Project } from './project.ts';
import { type Report, reportOf, tableOf } from './report.ts';
import { type Progress, Scenario } from './scenario.ts';
import { openScreen, type Screen } from './screen.ts';
import { HOST } from './site.ts';

const { values: opts } = parseArgs({
  options: {
    once: { type: 'boolean', default: false },
    json: { type: 'string', default: join(tmpdir(), 'shoal-demo.json') },
    name: { type: 'string', default: 'demo' },
  },
});

const OBSERVE_EVERY_MS = 250;
const MANAGERS = 3;
const WORKERS = 2;

const interrupted = new Promise<'interrupted'>((resolve) => {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => resolve('interrupted'));
});

/** Runs the demonstration, after removing any cluster that an interrupted run has left. Returns the exit status. */
async function main(): Promise<number> {
  using project = new Project();
  await removeLocalCluster(opts.name);
  const outcome = await Promise.race([wholeRun(project), interrupted]);
  if (outcome !== 'interrupted' && !opts.once && outcome.report.ok) {
    await invite(outcome.cluster, project);
    await interrupted;
  }
  if (outcome !== 'interrupted' && !outcome.report.ok) await keepLogs(outcome.cluster);
  console.log('taking the cluster down …');
  await removeLocalCluster(opts.name);
  return outcome !== 'interrupted' && outcome.report.ok ? 0 : 1;
}

async function wholeRun(project: Project): Promise<{ cluster: LocalCluster; report: Report }> {
  let progress: Progress | undefined;
  let cluster: LocalCluster;
  {
    using screen = openScreen('Shoal: a service’s whole life', () => progress);
    const startedAtMs = performance.now();
    cluster = await startLocalCluster({
      name: opts.name,
      managers: MANAGERS,
      workers: WORKERS,
      progress: (step) => screen.say(step),
    });
    await using scenario = new Scenario(cluster, project);
    progress = scenario.progress;
    progress.phases.push({
      name: `bring up ${MANAGERS} managers and ${WORKERS} workers`,
      startedAtMs,
      endedAtMs: performance.now(),
    });
    await play(scenario, cluster, screen);
  }
  const report = reportOf(progress);
  await writeFile(opts.json, `${JSON.stringify(report, null, 2)}\n`);
  console.log(`\n${tableOf(report)}\nthe same as JSON: ${opts.json}`);
  return { cluster, report };
}

async function play(scenario: Scenario, cluster: LocalCluster, screen: Screen): Promise<void> {
  const observing = setInterval(() => void scenario.observe(), OBSERVE_EVERY_MS);
  try {
    await enableConsole(survivorOf(cluster));
    screen.say(await consoleText(survivorOf(cluster)));
    await scenario.run();
  } catch (error) {
    screen.say(`failed: ${(error as Error).message}`);
  } finally {
    clearInterval(observing);
  }
}

/** Copies the daemons' logs to a directory that remains after the cluster is removed. */
async function keepLogs(cluster: LocalCluster): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'shoal-demo-logs-'));
  for (const { name, logFile } of cluster.nodes) await copyFile(logFile, join(folder, `${name}.log`));
  console.log(`the logs of the daemons are kept in ${folder}`);
}

/** Returns the second manager, because the first one is the leader and gets killed. */
function survivorOf(cluster: LocalCluster): LocalNode {
  return cluster.nodes[1] as LocalNode;
}

async function invite(cluster: LocalCluster, project: Project): Promise<void> {
  const offer = await consoleText(survivorOf(cluster)).catch(
    (error: unknown) => `No console: ${messageOf(error)}`,
  );
  console.log(`
The cluster stays up until Ctrl-C. Try it:
  ${project.exportsFor(cluster.nodes[0] as LocalNode)}
  cd ${project.folder} && VERSION=3 shoal deploy
  shoal stack history demo
  docker node ls
  docker service ps demo_web
  shoal volume ls
  shoal route ls
  curl --cacert ${project.rootFile} --resolve ${HOST}:443:${cluster.nodes[0]?.address} https://${HOST}/

${offer}`);
}

process.exit(await main());
