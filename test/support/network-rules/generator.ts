import { randomInt, seededRandom } from '#proto/base/random.ts';
import {
  type Attempt,
  CLIENTS,
  type NetworkName,
  PORTS,
  type Server,
  type Service,
  type World,
} from './world.ts';

const NAMES = ['web', 'api', 'db', 'cache', 'worker'];
const NETWORKS: readonly (readonly NetworkName[])[] = [
  ['front'],
  ['back'],
  ['front', 'back'],
  ['back', 'front'],
];
const OUTSIDE = [
  '203.0.113.10',
  '198.51.100.10',
  'api.pay.test',
  'a.cdn.test',
  'deep.b.cdn.test',
  'notcdn.test',
  'mail.test',
];
const SUBNETS = ['203.0.113.0/24', '198.51.100.0/28', '0.0.0.0/0', '10.0.0.0/8'];
const SUBNETS6 = ['2001:db8:1::/48', '2001:db8:2::7', '::/0'];
const PORT_TEXTS = ['', '', '', ':80', ':81', ':80/udp', ':81/udp', ':80-81', ':81-9000/tcp'];

export type Step =
  | { readonly kind: 'rules' | 'move'; readonly service: Service }
  | { readonly kind: 'restart'; readonly node: string; readonly how: 'kill' | 'stop' };

/** Draws services, their rules, and what happens to them. */
export class Generator {
  readonly #random;
  readonly #nodes: World['nodes'];

  constructor(seed: number, nodes: World['nodes']) {
    this.#random = seededRandom(seed);
    this.#nodes = nodes;
  }

  world(): World {
    const services = NAMES.map((name, at) => ({
      name,
      networks: at === NAMES.length - 1 && this.#chance(0.5) ? [] : this.#pick(NETWORKS),
      node: this.#pick(Object.keys(this.#nodes)),
      published: 8_000 + 10 * at,
      ...this.#rules(),
    }));
    return { nodes: this.#nodes, services };
  }

  step({ services }: World, kind: Step['kind']): Step {
    const service = this.#pick(services);
    if (kind === 'restart') return { kind, node: service.node, how: this.#pick(['kill', 'stop'] as const) };
    if (kind === 'rules') return { kind, service: { ...service, ...this.#rules() } };
    const others = Object.keys(this.#nodes).filter((node) => node !== service.node);
    return { kind, service: { ...service, node: this.#pick(others) } };
  }

  #rules(): Pick<Service, 'allowFrom' | 'allowTo' | 'enforce'> {
    const common = [NAMES, NAMES, SUBNETS, Object.values(this.#nodes)];
    return {
      allowFrom: this.#label([...common, CLIENTS, SUBNETS6]),
      allowTo: this.#label([...common, OUTSIDE, OUTSIDE, ['*.cdn.test', '*.b.cdn.test']]),
      enforce: this.#chance(0.85),
    };
  }

  #label(kinds: readonly (readonly string[])[]): string | undefined {
    if (this.#chance(0.25)) return undefined;
    const entries = Array.from({ length: randomInt(this.#random, 7) }, () => {
      const [name, ports] = [this.#pick(this.#pick(kinds)), this.#pick(PORT_TEXTS)];
      return name.includes(':') && ports ? `[${name}]${ports}` : name + ports;
    });
    return entries.join(', ') || 'none';
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[randomInt(this.#random, items.length)] as Item;
  }

  #chance(share: number): boolean {
    return this.#random.next() < share;
  }
}

/** Returns every kind of connection that would pass without rules. */
export function attemptsIn(world: World): Attempt[] {
  const pairs = [
    ...world.services.flatMap((own) =>
      serversOf(world, own).map((server) => ({ client: { service: own.name }, server })),
    ),
    ...CLIENTS.flatMap((address) => publishedIn(world).map((server) => ({ client: { address }, server }))),
  ];
  const isOpen = (server: Server, port: number): boolean =>
    server.kind !== 'published' ||
    port === 80 ||
    world.services.some(({ name, node }) => name === server.service && node === server.node);
  return pairs.flatMap((pair) =>
    PORTS.filter((port) => isOpen(pair.server, port)).flatMap((port) =>
      (['tcp', 'udp'] as const).map((protocol) => ({ ...pair, port, protocol })),
    ),
  );
}

function serversOf(world: World, own: Service): Server[] {
  const neighbours = world.services.flatMap(({ name: service, networks }) =>
    networks
      .filter((network) => own.networks.includes(network))
      .flatMap((network) =>
        (network === 'back' ? ([4, 6] as const) : ([4] as const)).flatMap((family) =>
          [false, true].map((isDirect): Server => ({ kind: 'service', service, network, family, isDirect })),
        ),
      ),
  );
  const others = publishedIn(world).filter(({ service }) => service !== own.name);
  return [...neighbours, ...others, ...OUTSIDE.map((host): Server => ({ kind: 'outside', host }))];
}

function publishedIn({ services, nodes }: World): Extract<Server, { kind: 'published' }>[] {
  return services.flatMap(({ name }) =>
    Object.keys(nodes).map((node) => ({ kind: 'published' as const, service: name, node })),
  );
}
