import { giftsOf } from '#deploy/cli/dns/enable.ts';
import { DnsSettings } from '#manager/ingress/dns/control.ts';
import { type DnsModules, keepDns } from '#manager/ingress/dns/keeper.ts';
import type { DnsProvider } from '#manager/ingress/dns/providers/provider.ts';
import { dnsProblems } from '#manager/observe/status/problems/dns.ts';
import { withoutStoredFields } from '#manager/store/unstored.ts';
import type { StoreView } from '#manager/store/view.ts';
import type { DnsPlanView, DnsView } from '#proto/api/dns.ts';
import { assert } from '#proto/base/assert.ts';
import { nullLog } from '#proto/base/log.ts';
import { Mutex } from '#proto/base/mutex.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Cluster, Node } from '#proto/types/objects.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { FakeDnsProvider } from '#test/support/dns/fake-provider.ts';
import { ApiLab, node, SELF, web } from '../../api/lab.ts';

export const [A, B, C, FOREIGN] = ['203.0.113.1', '203.0.113.2', '203.0.113.3', '198.51.100.9'];
export const NODES = { a: A, b: B, c: C };
export const SHOP = 'shop.test';
export const LOGIN = { Provider: 'cloudflare', Secret: 'hidden-token' };

/** The API and the leader's duties for DNS on a virtual clock, with the ingress nodes a, b and c, and a route for shop.test. */
export class DnsLab implements AsyncDisposable {
  readonly api: ApiLab;
  readonly provider = new FakeDnsProvider([SHOP]);
  /** The nodes whose health check fails. */
  readonly dead = new Set<string>();
  /** A provider to use in place of the one in memory. */
  realProvider: DnsProvider | undefined;
  hasQuorum = true;
  readonly #modules = {
    random: seededRandom(1),
    providerOf: () => Promise.resolve(this.realProvider ?? this.provider),
  };
  #term = new AbortController();
  #running: Promise<void> = Promise.resolve();

  private constructor(api: ApiLab) {
    this.api = api;
    const mutex = new Mutex({ callsMax: 10 });
    Object.assign(api.control, {
      dns: new DnsSettings({ ...this.#modules, store: api.opened.store, mutex }),
    });
  }

  static async open(): Promise<DnsLab> {
    const lab = new DnsLab(await ApiLab.open());
    await lab.api.write(
      ...Object.entries(NODES).map(([id, addr]) => node(id, { status: { state: 'ready', addr } })),
    );
    await lab.setAddresses(SELF, 'none');
    await lab.route('web', SHOP);
    await lab.failOver();
    return lab;
  }

  static async enabled(): Promise<DnsLab> {
    const lab = await DnsLab.open();
    await lab.enable();
    return lab;
  }

  get view(): StoreView {
    return this.api.view;
  }

  get nowMs(): number {
    return Math.floor(this.api.opened.clock.wallMs());
  }

  get problems(): string[] {
    return dnsProblems(this.view).map(({ level, summary }) => `${level}: ${summary}`);
  }

  /** Does what `shoal dns enable --yes` does. */
  async enable(settings: object = LOGIN): Promise<DnsPlanView> {
    const plan = (await this.call('POST', '/shoal/dns/try', settings)) as DnsPlanView;
    await this.call('POST', '/shoal/dns', { ...settings, Names: giftsOf(plan) });
    await this.pass(3);
    return plan;
  }

  async call(method: string, path: string, json?: object): Promise<unknown> {
    const { status, body } = await this.api.call(method, path, json);
    assert(status < 300, `${status} ${JSON.stringify(body)}`);
    return body;
  }

  status(): Promise<DnsView> {
    return this.call('GET', '/shoal/dns') as Promise<DnsView>;
  }

  records(name = SHOP): string[] {
    return [...this.provider.values(name, 'A'), ...this.provider.values(name, 'AAAA')];
  }

  async route(Name: string, ...hosts: string[]): Promise<void> {
    await this.api.create(
      web({ Name, Labels: { 'shoal.http.host': hosts.join(), 'shoal.http.port': '80' } }),
    );
    await this.pass(5);
  }

  removeService(name: string): Promise<void> {
    return this.api.write({
      kind: 'delete',
      table: 'service',
      id: this.view.services.byName(name)?.id as ServiceId,
    });
  }

  node(id: string): Node {
    return this.view.nodes.get(id as NodeId) as Node;
  }

  changeNode(id: string, fields: Partial<Node>): Promise<void> {
    return this.api.write({ kind: 'putNode', node: withoutStoredFields({ ...this.node(id), ...fields }) });
  }

  setAddresses(id: string, addresses: string): Promise<void> {
    return this.changeNode(id, {
      spec: { ...this.node(id).spec, labels: { 'shoal.ingress.addresses': addresses } },
    });
  }

  setState(id: string, state: Node['status']['state']): Promise<void> {
    return this.changeNode(id, { status: { ...this.node(id).status, state } });
  }

  async power(state: 'on' | 'off', id: string, seconds = 6): Promise<void> {
    this.dead[state === 'on' ? 'delete' : 'add'](id);
    await this.setState(id, state === 'on' ? 'ready' : 'down');
    await this.pass(seconds);
  }

  setLabels(labels: LabelMap): Promise<void> {
    const { version, spec } = this.view.cluster as Cluster;
    return this.api.control.cluster.update(version, { ...spec, labels }, { tokens: [], unlockKey: false });
  }

  pass(seconds: number): Promise<void> {
    return this.api.opened.clock.advance(seconds * 1_000);
  }

  /** Replaces the leader by one that knows only the store. */
  async failOver(meanwhile?: () => Promise<void>): Promise<void> {
    await this.#stop();
    await meanwhile?.();
    const { store: real, clock } = this.api.opened;
    const withQuorum = <T>(call: () => Promise<T>): Promise<T> =>
      this.hasQuorum ? call() : Promise.reject(new Error('no quorum'));
    const store: DnsModules['store'] = {
      view: () => real.view(),
      subscribe: (applied) => real.subscribe(applied),
      update: (update) => withQuorum(() => real.update(update)),
      readBarrier: () => withQuorum(() => real.readBarrier()),
    };
    const servesRoutes = ({ id }: Node): Promise<boolean> => Promise.resolve(!this.dead.has(id));
    this.#term = new AbortController();
    this.#running = keepDns(
      { ...this.#modules, store, clock, log: nullLog, servesRoutes },
      this.#term.signal,
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stop();
    await this.api[Symbol.asyncDispose]();
  }

  async #stop(): Promise<void> {
    this.#term.abort(new Error('another manager leads'));
    await this.#running;
  }
}
