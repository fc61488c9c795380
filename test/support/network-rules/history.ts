import assert from 'node:assert/strict';
import { isIP, isIPv6 } from 'node:net';
import type { RefusalsView } from '#proto/api/network.ts';
import { waitFor } from '../wait-for.ts';
import { attemptsIn, type Step } from './generator.ts';
import { ask, type RulesLab, STACK, type Task } from './lab.ts';
import { isAllowed, objectionsTo, outsideHost, publishedPortOf } from './model.ts';
import { type Dial, dialFromOutside, nodeAddress6 } from './outside.ts';
import type { Attempt, Service, World } from './world.ts';

/** For a response or a refusal that must come. */
const WAIT_MS = 15_000;
/** The kernel limits the rate of the ICMP errors that refuse datagrams, so most of these get no response. */
const REFUSED_UDP_WAIT_MS = 500;
const SETTLE_MS_MAX = 60_000;
const SHOWN_MAX = 25;

/** An attempt whose result is not the model's. */
interface Difference {
  readonly attempt: Attempt;
  readonly found: string;
  readonly hasArrived: boolean;
}

type Excuse = (difference: Difference) => boolean;

/** Carries out steps on a cluster, and compares all kinds of connections with the model during and after each. */
export class History {
  world: World;
  /** The number of connections that agreed with the model. */
  readonly agreed = { allowed: 0, refused: 0 };
  readonly #lab: RulesLab;
  readonly #tasks = new Map<string, Task>();
  #serial = 0;

  constructor(lab: RulesLab, world: World) {
    this.#lab = lab;
    this.world = world;
  }

  async begin(): Promise<void> {
    for (const service of this.world.services) await this.#lab.create(this.#specOf(service));
    for (const service of this.world.services) this.#tasks.set(service.name, await this.#lab.taskOf(service));
    await this.#settle(({ hasArrived }) => !hasArrived);
    // The other services may not have run yet.
    for (const service of this.world.services)
      await this.#checkFirst(
        service,
        ({ attempt, hasArrived }) => attempt.server.kind !== 'outside' && !hasArrived,
      );
  }

  async take(step: Step): Promise<void> {
    if (step.kind === 'restart') await this.#restart(step);
    else if (step.kind === 'move') await this.#move(step.service);
    else await this.#changeRules([step.service]);
    for (const service of this.world.services)
      assert.equal(
        (await this.#lab.taskOf(service)).id,
        this.#tasks.get(service.name)?.id,
        'no other task restarts',
      );
  }

  /** Records with the present rules, then enforces the suggested labels, which must allow every connection. */
  async followSuggestions(): Promise<void> {
    await this.#checkRefusals();
    await this.#changeRules(this.world.services.map((service) => ({ ...service, enforce: false })));
    await this.#compare(() => false);
    const { Suggestions } = await this.#refusals();
    const suggested = (name: string, label: string): string | undefined =>
      Suggestions.find(({ Service, Label }) => Service === `${STACK}_${name}` && Label.endsWith(label))
        ?.Value;
    await this.#changeRules(
      this.world.services.map(({ name, allowFrom, allowTo, ...rest }) => ({
        ...{ ...rest, name, enforce: true },
        allowFrom: suggested(name, 'allow-from') ?? allowFrom,
        allowTo: suggested(name, 'allow-to') ?? allowTo,
      })),
    );
    const uncovered = attemptsIn(this.world).filter((attempt) => !isAllowed(this.world, attempt));
    assert.deepEqual(uncovered.slice(0, SHOWN_MAX).map(textOf), [], JSON.stringify(Suggestions));
    await this.#compare(() => false);
  }

  /** Each connection that a label does not cover is listed with names. */
  async #checkRefusals(): Promise<void> {
    const { Refusals, Missing, More } = await this.#refusals();
    assert.deepEqual([Missing, More], [[], 0]);
    const listed = new Set(
      Refusals.flatMap(({ Service, Direction, Peer, Protocol, Port }) =>
        (Peer.HostNames ?? [Peer.Service ?? Peer.Address]).map((peer) =>
          [Service, Direction, peer, Protocol, Port].join(),
        ),
      ),
    );
    const missing = attemptsIn(this.world).filter((attempt) => {
      const { client, server, protocol, port } = attempt;
      const objections = objectionsTo(this.world, attempt);
      if (objections.length === 0 || (server.kind === 'published' && 'service' in client)) return false;
      const from = 'service' in client ? `${STACK}_${client.service}` : client.address;
      const to = server.kind === 'outside' ? server.host : `${STACK}_${server.service}`;
      return !objections.some(({ service, direction }) =>
        listed.has([`${STACK}_${service}`, direction, direction === 'to' ? to : from, protocol, port].join()),
      );
    });
    assert.deepEqual(missing.slice(0, SHOWN_MAX).map(textOf), [], 'all refusals are listed');
  }

  #refusals(): Promise<RefusalsView> {
    return this.#lab.cluster.get<RefusalsView>('m1', '/shoal/network/refused');
  }

  async #changeRules(services: readonly Service[]): Promise<void> {
    const before = this.world;
    for (const service of services) await this.#update(service);
    const objections = (world: World, attempt: Attempt): string =>
      JSON.stringify(objectionsTo(world, attempt).filter(({ isEnforced }) => isEnforced));
    await this.#settle(({ attempt }) => objections(before, attempt) !== objections(this.world, attempt));
  }

  async #move(service: Service): Promise<void> {
    await this.#update(service);
    this.#tasks.set(service.name, await this.#lab.taskOf(service));
    await this.#checkFirst(service, () => false);
    await this.#settle(
      ({ attempt: { server }, hasArrived }) =>
        'service' in server && server.service === service.name && !hasArrived,
    );
  }

  async #restart({ node, how }: Extract<Step, { kind: 'restart' }>): Promise<void> {
    const { cluster } = this.#lab;
    // The daemon is the nameserver of its tasks.
    const needsNoDaemon = (attempt: Attempt): boolean =>
      !('service' in attempt.client) ||
      this.#service(attempt.client.service).node !== node ||
      isIP(this.#dialOf(attempt).host) > 0;
    await cluster[how](node);
    let isBack = false;
    await this.#compare(() => false, needsNoDaemon);
    const back = cluster.start(node).then(() => waitFor('all nodes are ready', () => cluster.allReady('m1')));
    const ended = back.finally(() => (isBack = true));
    try {
      while (!isBack) await this.#compare(() => false, needsNoDaemon);
    } finally {
      await ended;
    }
    await this.#compare(() => false);
  }

  async #update(service: Service): Promise<void> {
    const services = this.world.services.map((each) => (each.name === service.name ? service : each));
    this.world = { ...this.world, services };
    await this.#lab.update(this.#specOf(service));
  }

  /** Repeats the comparison until nothing differs. Until then, only excused differences may occur. */
  async #settle(isExcused: Excuse): Promise<void> {
    const untilMs = Date.now() + SETTLE_MS_MAX;
    while ((await this.#compare((difference) => Date.now() < untilMs && isExcused(difference))) > 0);
  }

  /** Tries the connections. Throws for differences without an excuse, and returns the number of the others. */
  async #compare(isExcused: Excuse, isTried = (_: Attempt) => true): Promise<number> {
    const tried = attemptsIn(this.world)
      .filter(isTried)
      .map((attempt) => ({ attempt, dial: this.#dialOf(attempt) }));
    const byClient = Map.groupBy(tried, ({ attempt: { client } }) =>
      'service' in client ? client.service : '',
    );
    const results = await Promise.all(
      [...byClient].map(async ([name, own]) => {
        const [task, dials] = [this.#tasks.get(name), own.map(({ dial }) => dial)];
        const found = await (task ? ask(task, 'dial', dials) : Promise.all(dials.map(dialFromOutside)));
        return own.map((each, at) => ({ ...each, found: found[at] as string }));
      }),
    );
    const ofTasks = await Promise.all(this.#tasks.values().map((task) => ask(task, 'tokens')));
    const arrived = new Set([...ofTasks.flat(), ...this.#lab.outside.tokens]);
    return this.#judge(
      results.flat().map(({ dial, ...rest }) => ({ ...rest, hasArrived: arrived.has(dial.token) })),
      isExcused,
    );
  }

  #judge(results: readonly Difference[], isExcused: Excuse): number {
    const differences = results.filter(({ attempt, found, hasArrived }) => {
      const allowed = isAllowed(this.world, attempt);
      const isRefused =
        !hasArrived && (found === 'ECONNREFUSED' || (attempt.protocol === 'udp' && found === 'silence'));
      const agrees = allowed ? found === responseOf(attempt) : isRefused;
      if (agrees) this.agreed[allowed ? 'allowed' : 'refused']++;
      return !agrees;
    });
    const faults = differences.filter((difference) => !isExcused(difference));
    const lines = faults.slice(0, SHOWN_MAX).map(({ attempt, found, hasArrived }) => {
      const expected = isAllowed(this.world, attempt) ? 'a response' : 'a refusal';
      return `${textOf(attempt)}: expected ${expected}, found ${found}${hasArrived ? ', and the server got it' : ''}`;
    });
    const services = this.world.services.map((service) => JSON.stringify(service));
    assert(
      faults.length === 0,
      [`${faults.length} of ${results.length} connections differ`, ...lines, ...services].join('\n'),
    );
    return differences.length;
  }

  /** The connections that a task makes as soon as its process runs. They are the same on every node. */
  #firstAttempts({ name }: Service): Attempt[] {
    return attemptsIn(this.world).filter(({ client, server, port, protocol }) => {
      const isFixed =
        server.kind === 'outside' ||
        (server.kind === 'service' && !server.isDirect && server.service !== name);
      return 'service' in client && client.service === name && isFixed && port === 80 && protocol === 'tcp';
    });
  }

  async #checkFirst(service: Service, isExcused: Excuse): Promise<void> {
    const results = await ask(this.#tasks.get(service.name) as Task, 'first');
    const judged = this.#firstAttempts(service).map((attempt, at) => {
      const found = results[at] as string;
      return { attempt, found, hasArrived: found === responseOf(attempt) };
    });
    this.#judge(judged, isExcused);
  }

  #specOf(service: Service): { readonly Name: string } {
    const first = this.#firstAttempts(service).map((attempt) => ({
      ...this.#dialOf(attempt),
      token: 'first',
    }));
    return this.#lab.specOf(service, { FIRST: JSON.stringify(first) });
  }

  #dialOf(attempt: Attempt): Dial {
    const { client, server, port, protocol } = attempt;
    const waitMs = protocol === 'udp' && !isAllowed(this.world, attempt) ? REFUSED_UDP_WAIT_MS : WAIT_MS;
    const source = 'address' in client ? client.address : undefined;
    const common = { port, protocol, waitMs, token: `${++this.#serial}`, ...(source && { source }) };
    if (server.kind === 'outside') return { ...common, host: server.host };
    if (server.kind === 'service') {
      const { service, network, family, isDirect } = server;
      const host = isDirect
        ? this.#tasks.get(service)?.addresses[network]?.[family]
        : `${service}.${network}`;
      return { ...common, family, host: host as string };
    }
    const { cluster } = this.#lab;
    const host = isIPv6(source ?? '')
      ? nodeAddress6(cluster, server.node)
      : cluster.node(server.node).address;
    return { ...common, host, port: publishedPortOf(this.#service(server.service), port) };
  }

  #service(name: string): Service {
    return this.world.services.find((service) => service.name === name) as Service;
  }
}

function responseOf({ server }: Attempt): string {
  return server.kind === 'outside' ? outsideHost(server.host).address : server.service;
}

function textOf({ client, server, port, protocol }: Attempt): string {
  return `${Object.values(client)} to ${Object.values(server).join(' ')} ${port}/${protocol}`;
}
