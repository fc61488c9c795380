import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';
import { messageOf } from '#proto/base/errors.ts';
import { waitFor } from '../wait-for.ts';
import { type Container, containersOf, pidOf, runProgram } from './engines/containers.ts';
import type { Checkout, Machine, ProjectEngine, Report } from './engines/engine.ts';
import type { ProgramEvent } from './engines/witness.ts';
import { type Facts, factsOf } from './facts.ts';
import { containerNameOf, filesOf } from './generator/compose-file.ts';
import {
  crashesBesideWriter,
  type History,
  projectNameOf,
  publishedPortOf,
  type Service,
  type Step,
  serversOf,
  slowServicesOf,
} from './generator/project.ts';

const SETTLE_MS_MAX = 90_000;

export interface Outcome {
  /** One for each of the step's deployments. */
  readonly reports: readonly Report[];
  readonly facts: Facts;
  /** Why the step has no facts. */
  readonly failure?: string;
}

/** A generated project on an engine. Its steps are taken in their order. */
export class ProjectRun implements AsyncDisposable {
  readonly #history: History;
  readonly #engine: ProjectEngine;
  readonly #checkout: Checkout;
  #written: Readonly<Record<string, string>> = {};
  #eventsSeen = 0;
  #reports: Report[] = [];

  constructor(history: History, engine: ProjectEngine) {
    this.#history = history;
    this.#engine = engine;
    const name = projectNameOf(history);
    const folder = join(engine.projectsFolder, name);
    const HOST = join(engine.hostFolder, name);
    this.#checkout = {
      name,
      folder,
      env: { WITNESS: engine.witness.urlOf(name), HOST, PWD: folder, V_PASSED: 'from the shell' },
    };
  }

  /** Brings a version up, lets each server write to its mounts, and returns what all programs have seen. */
  async take(step: Step): Promise<Outcome> {
    this.#reports = [];
    const reports = this.#reports;
    try {
      if (step.crashed !== undefined) await this.#crash(step, step.crashed);
      if (step.broken !== undefined) await this.#deployBroken(step, step.broken);
      await this.#deploy(step);
      return { reports, facts: await this.#observe(step, await this.#settled(step)) };
    } catch (error) {
      return { reports, facts: {}, failure: messageOf(error) };
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#engine.down(this.#checkout);
  }

  async #deployBroken(step: Step, { name, times }: NonNullable<Step['broken']>): Promise<void> {
    await this.#checkOut(filesOf(this.#history, step, name));
    const hasFailed = (): boolean => this.#events(name, 'fail', this.#eventsSeen).length > 0;
    for (let left = times; left > 0; left--) {
      if (!(await this.#up(true))) continue;
      if (this.#engine.observesServices) throw new Error(`the command has succeeded, although ${name} fails`);
      await waitFor(`${name} fails`, hasFailed, SETTLE_MS_MAX);
    }
  }

  /**
   * Only an impatient health check, or a crash that counts as a cut first start, may fail the command. It is then repeated at once,
   * and again after the slow starts.
   */
  async #deploy(step: Step): Promise<void> {
    await this.#checkOut(filesOf(this.#history, step));
    const slow = slowServicesOf(this.#history, step);
    const impatient = slow.filter(({ slowStart }) => slowStart === 'impatient').map(({ name }) => name);
    const mayFail = impatient.length > 0 || crashesBesideWriter(this.#history, step);
    const hasSucceeded = (await this.#up()) || (mayFail && (await this.#up()));
    for (const { name: service } of slow)
      this.#engine.witness.record(this.#checkout.name, { service, name: 'release', facts: '' });
    if (hasSucceeded) return;
    await this.#awaitHealth(impatient);
    if (!(mayFail && (await this.#up()))) throw new Error('the command has failed');
  }

  async #up(isBroken = false): Promise<boolean> {
    const report = await this.#engine.up(this.#checkout, isBroken);
    this.#reports.push(report);
    return report.succeeded;
  }

  async #awaitHealth(names: readonly string[]): Promise<void> {
    const areHealthy = async (): Promise<boolean> => {
      const containers = await containersOf(this.#engine.machines, this.#checkout.name);
      return containers.every(({ service, isUp }) => isUp || !names.includes(service));
    };
    await waitFor(`${names.join(', ')} are healthy`, areHealthy, SETTLE_MS_MAX);
  }

  async #checkOut(files: Readonly<Record<string, string>>): Promise<void> {
    const paths = Object.keys({ ...this.#written, ...files }).filter((path) => !path.endsWith('/'));
    this.#writeFiles(files);
    if (!this.#history.isTracked) return;
    const git = ['git', '-C', this.#checkout.folder] as const;
    await runCommand([...git, 'init', '--quiet']);
    await runCommand([...git, 'update-index', '--add', '--remove', '--', ...paths]);
  }

  /** Touches only what has changed, because on one machine the containers write to this folder, too. */
  #writeFiles(files: Readonly<Record<string, string>>): void {
    const { folder } = this.#checkout;
    for (const path in this.#written) if (!(path in files)) rmSync(join(folder, path), { force: true });
    for (const [path, content] of Object.entries(files)) {
      if (content === this.#written[path]) continue;
      const file = join(folder, path);
      mkdirSync(path.endsWith('/') ? file : dirname(file), { recursive: true });
      if (!path.endsWith('/')) writeFileSync(file, content, { mode: path.endsWith('.sh') ? 0o755 : 0o644 });
    }
    this.#written = files;
  }

  #events(service: string, name: string, from = 0): ProgramEvent[] {
    const events = this.#engine.witness.eventsOf(this.#checkout.name).slice(from);
    return events.filter((event) => event.service === service && event.name === name);
  }

  async #crash(step: Step, { name, signal }: NonNullable<Step['crashed']>): Promise<void> {
    const crashing = (await this.#settled(step)).filter(({ service }) => service === name);
    for (const container of crashing) process.kill(await pidOf(container), signal);
    const haveStarted = (): boolean =>
      this.#events(name, 'start', this.#eventsSeen).length >= crashing.length;
    await waitFor(`${name} starts again`, haveStarted, SETTLE_MS_MAX);
    await this.#settled(step);
  }

  /** Waits until the one-shot services have ended, and exactly the servers' replicas are ready. Returns those. */
  #settled(step: Step): Promise<Container[]> {
    const wanted = serversOf(step).flatMap(({ name, replicas }) => Array<string>(replicas).fill(name));
    const oneShots = step.services.filter(({ isOneShot }) => isOneShot);
    const check = async (): Promise<Container[]> => {
      for (const { name } of oneShots)
        if (this.#events(name, 'end').length === 0) throw new Error(`${name} has not ended`);
      const containers = await containersOf(this.#engine.machines, this.#checkout.name);
      const found = containers.map(({ service, isUp }) => (isUp ? service : `${service} (not up)`));
      if (found.sort().join() !== wanted.sort().join()) throw new Error(`found ${found.join(', ')}`);
      for (const container of containers)
        if (!existsSync(join(`/proc/${await pidOf(container)}/root`, 'tmp/ready')))
          throw new Error(`${container.service} is not ready`);
      return containers;
    };
    return waitFor(`only ${wanted.join(', ')} run`, check, SETTLE_MS_MAX);
  }

  async #observe(step: Step, containers: readonly Container[]): Promise<Facts> {
    const inAll = async (...args: string[]): Promise<Facts[]> => {
      const reports = await Promise.all(containers.map((each) => runProgram(each, args)));
      const of = (name: string): string[] => reports.filter((_, at) => containers[at]?.service === name);
      return serversOf(step).map(({ name }) => factsOf(name, 'up', of(name)));
    };
    const written = await inAll('write', `step ${this.#history.steps.indexOf(step)}`);
    const seen = await inAll('look', ...serversOf(step).flatMap((each) => this.#addressesOf(each)));
    const published = serversOf(step).filter(({ publishedOn }) => publishedOn !== undefined);
    const ports = await Promise.all(published.map((server) => this.#portFacts(server, containers)));
    return Object.assign({}, ...written, ...seen, ...ports, ...this.#takeEventFacts());
  }

  #addressesOf(server: Service): string[] {
    const { name, networkOf, alias, port } = server;
    const hosts = [networkOf ?? name, alias, containerNameOf(this.#history, server), '127.0.0.1'];
    return hosts.filter((host) => host !== undefined).map((host) => `${host}:${port}`);
  }

  /** Asks at the address of each machine, and at 127.0.0.1 on the one that runs the server. */
  async #portFacts(server: Service, containers: readonly Container[]): Promise<Facts> {
    const port = publishedPortOf(this.#history, server);
    const { machine } = containers.find(({ service }) => service === server.name) as Container;
    const outside = await Promise.all(this.#engine.machines.map(({ address }) => ask(`${address}:${port}`)));
    const lines = [...new Set(outside)].map((answer) => `port|outside|${answer}`);
    return factsOf(server.name, 'up', [...lines, `port|loopback|${await ask(`127.0.0.1:${port}`, machine)}`]);
  }

  /** Returns the facts of the starts and stops since the last call. */
  #takeEventFacts(): Facts[] {
    const events = this.#engine.witness.eventsOf(this.#checkout.name);
    const recent = events.slice(this.#eventsSeen).filter(({ name }) => name === 'start' || name === 'stop');
    this.#eventsSeen = events.length;
    return [...Map.groupBy(recent, ({ service, name }) => `${service} ${name}`).values()].map((group) => {
      const { service, name } = group[0] as ProgramEvent;
      return factsOf(service, name, [`count||${group.length}`, ...group.map(({ facts }) => facts)]);
    });
  }
}

/** Returns the answer at an address, asked from the machine `inside` or else from the client. */
function ask(address: string, inside?: Machine): Promise<string> {
  const curl = ['curl', '--silent', '--noproxy', '*', '--max-time', '10', `http://${address}/`] as const;
  return runCommand(inside ? ['nsenter', `--net=/run/netns/${inside.namespace}`, ...curl] : curl).then(
    (answer) => answer.trim(),
    () => 'nobody',
  );
}
