import type { LocalSwarmInfo, SwarmLifecycle } from '#manager/api/lifecycle.ts';
import type { ClusterApiModules, NoManager } from '#manager/api/manager.ts';
import { clusterNetworkProvider } from '#manager/api/networks.ts';
import type { Consensus, Membership } from '#manager/consensus/consensus.ts';
import type { ImageResolver } from '#manager/control/image-pin.ts';
import { ImageChecks } from '#manager/deployments/outdated/checks.ts';
import { openControl, type WholeControl } from '#manager/features/control.ts';
import type { WholeManager } from '#manager/features/routes.ts';
import { leaderRoutes } from '#manager/features/routes.ts';
import { initialNetworks } from '#manager/leader/bootstrap.ts';
import type { Change } from '#manager/store/changes.ts';
import type { Store, StoreView } from '#manager/store/view.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { nullLog } from '#proto/base/log.ts';
import { seededRandom } from '#proto/base/random.ts';
import { type AccessCheck, ADMINISTRATOR, mayTake } from '#proto/http/access.ts';
import { answerCall } from '#proto/http/call.ts';
import type { Api } from '#proto/http/dispatch.ts';
import { rootsOnlyIdentity } from '#proto/rpc/identity.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Cluster, Node, Stored } from '#proto/types/objects.ts';
import type { RegistryAuth } from '#proto/types/specs.ts';
import { clusterRow, testCa } from '#test/support/certificates.ts';
import { openTestStore, type TestStore } from '#test/support/local-log.ts';
import { replyFault } from '#test/support/open-api.mjs';
import { descriptionOf } from '#test/support/store-changes.ts';

/** Node id of the manager in the test store's log. */
export const SELF = 'local-manager' as NodeId;
export const DIGEST = `sha256:${'a'.repeat(64)}`;

const row: Promise<Omit<Cluster, keyof Stored>> = testCa().then(clusterRow);

export interface Answer {
  readonly status: number;
  /** The parsed JSON body; undefined if it is empty. */
  readonly body: unknown;
}

/** Images that can be resolved, by name. */
export class FakeImages implements ImageResolver {
  readonly asked: { readonly reference: string; readonly auth: RegistryAuth | undefined }[] = [];
  readonly known = new Map([['nginx:1', DIGEST]]);

  async resolve(reference: string, auth?: RegistryAuth): ReturnType<ImageResolver['resolve']> {
    this.asked.push({ reference, auth });
    const digest = this.known.get(reference);
    if (digest === undefined) throw new ShoalError('NOT_FOUND', `manifest for ${reference} not found`);
    return { digest, platforms: [{ architecture: 'amd64', os: 'linux' }] };
  }
}

class FakeLifecycle implements SwarmLifecycle {
  readonly calls: unknown[] = [];
  local: LocalSwarmInfo = { state: 'active', nodeId: SELF, nodeAddr: '10.0.0.1', managers: [] };

  async init(request: unknown): Promise<NodeId> {
    this.calls.push(['init', request]);
    return SELF;
  }

  async join(request: unknown): Promise<void> {
    this.calls.push(['join', request]);
  }

  async unlock(key: string): Promise<void> {
    this.calls.push(['unlock', key]);
  }

  async leave(force: boolean): Promise<void> {
    this.calls.push(['leave', force]);
  }

  info(): LocalSwarmInfo {
    return this.local;
  }
}

/** Parts of a manager that a test replaces. */
export interface LabModules
  extends Partial<Pick<WholeManager, 'dialer' | 'callReceiver' | 'logs' | 'loads' | 'history'>> {
  readonly consensus?: Consensus;
  readonly membership?: Pick<Membership, 'removeMember' | 'transferLeadership'>;
}

/** The API of one manager with an in-memory store. It has no sockets, and other nodes only if the test adds them. */
export class ApiLab implements AsyncDisposable {
  readonly opened: TestStore = openTestStore();
  readonly images = new FakeImages();
  readonly lifecycle = new FakeLifecycle();
  readonly control: WholeControl;
  readonly manager: WholeManager;
  readonly modules: ClusterApiModules<WholeManager>;
  readonly api: Api;
  caller = ADMINISTRATOR;
  permits: AccessCheck = mayTake;
  noManager: NoManager | undefined;

  constructor(more: LabModules = {}, pinImages = true) {
    const { store, clock, log: consensus } = this.opened;
    const random = seededRandom(7);
    const identity = rootsOnlyIdentity('');
    const shared = { store, clock, random, identity, log: nullLog, images: this.images };
    const membership = more.membership ?? consensus;
    const controlOf = (
      of: Pick<Store, 'view' | 'update' | 'draft' | 'subscribe'>,
      by = random,
    ): WholeControl =>
      openControl({ pinImages }, { ...shared, store: of, random: by, consensus, membership, ...more });
    this.control = controlOf(store);
    const unused = (): never => {
      throw new Error('no other node in this test');
    };
    this.manager = {
      imageChecks: new ImageChecks({
        store: { view: () => this.manager.store.view() },
        clock,
        builtTags: () => Promise.resolve([]),
        currentDigest: () => Promise.reject(new Error('the lab has no registry')),
      }),
      nodeId: SELF,
      store,
      consensus,
      dialer: { client: unused },
      callReceiver: unused,
      removeProjectImages: () => Promise.resolve(),
      logs: { read: unused, readAccessLogs: unused, summarizeRequests: unused, search: unused },
      loads: { of: () => undefined },
      control: this.control,
      controlOf,
      ...more,
    };
    this.modules = {
      manager: () => this.noManager ?? this.manager,
      lifecycle: this.lifecycle,
      permits: (caller, action) => this.permits(caller, action),
      clock,
      log: nullLog,
    };
    this.api = { routes: leaderRoutes(this.modules), permits: this.modules.permits };
  }

  /** Creates the cluster object as `swarm init` does. */
  static async open(...args: ConstructorParameters<typeof ApiLab>): Promise<ApiLab> {
    const lab = new ApiLab(...args);
    await lab.write(
      { kind: 'putCluster', cluster: await row },
      ...initialNetworks(seededRandom(3)),
      node(SELF, { role: 'manager' }),
    );
    return lab;
  }

  get view(): StoreView {
    return this.opened.store.view();
  }

  /** The cluster's networks, changed by `caller`. */
  get networks() {
    const networks = clusterNetworkProvider(this.modules, this.caller);
    return {
      ...networks,
      create: (body: unknown) => networks.create(body, this.caller),
      remove: (ref: string) => networks.remove(ref, this.caller),
      prune: (query: URLSearchParams) => networks.prune(query, this.caller),
    };
  }

  async write(...changes: Change[]): Promise<void> {
    await this.opened.store.update({ changes });
  }

  async call(
    method: string,
    target: string,
    body?: unknown,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<Answer> {
    const bytes = Buffer.from(body === undefined ? '' : JSON.stringify(body));
    const head = { 'content-type': 'application/json', 'content-length': String(bytes.length), ...headers };
    const call = { method, target, headers: head, body: bytes, caller: this.caller };
    const { status, body: text } = await answerCall(this.api, call, new AbortController().signal);
    const fault = status < 300 ? replyFault(method, target, text.toString()) : undefined;
    if (fault !== undefined) throw new Error(fault);
    return { status, body: text.length === 0 ? undefined : parsed(text.toString()) };
  }

  get(target: string): Promise<Answer> {
    return this.call('GET', target);
  }

  /** Creates a service and returns its id. */
  async create(spec: object): Promise<string> {
    const { status, body } = await this.call('POST', '/services/create', spec);
    if (status !== 201) throw new Error(`create: ${status} ${JSON.stringify(body)}`);
    return (body as { ID: string }).ID;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.opened[Symbol.asyncDispose]();
  }
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** A node that is ready by default. */
export function node(
  id: string,
  more: Partial<Pick<Node, 'role' | 'status'>> & {
    readonly hostname?: string;
    readonly engineVersion?: string;
    readonly labels?: Record<string, string>;
  } = {},
): Change {
  const { role = 'worker', status = { state: 'ready', addr: '10.0.0.9' }, hostname = id, labels } = more;
  const engine = {
    version: more.engineVersion ?? '28.3.3',
    labels: { engine: 'yes' },
    plugins: [{ type: 'Network', name: 'overlay' }],
  };
  return {
    kind: 'putNode',
    node: {
      id: id as NodeId,
      spec: { role, availability: 'active', ...(labels && { labels }) },
      role,
      status,
      description: { ...descriptionOf(id), hostname, engine },
    },
  };
}

/** The smallest valid service spec. */
export function web(more: object = {}): object {
  return { Name: 'web', TaskTemplate: { ContainerSpec: { Image: 'nginx:1' } }, ...more };
}

/** Creates a member list of a Raft group as seen by one member. */
export function membersOf(
  ...nodes: readonly { readonly id: string; readonly reachable?: boolean }[]
): Pick<Consensus, 'members' | 'status'> {
  const members = nodes.map(({ id, reachable = true }, at) => ({
    member: {
      raftId: at + 1,
      nodeId: id as NodeId,
      raftAddr: `${id}:1`,
      controlAddr: `${id}:2377`,
      learner: false,
    },
    reachable,
  }));
  const [first] = members;
  return {
    members: () => members.map(({ member }) => member),
    status: async () => ({
      self: (first as (typeof members)[number]).member,
      term: 1,
      commitIndex: 1,
      appliedIndex: 1,
      snapshotIndex: 0,
      members,
    }),
  };
}
