import { closeSync } from 'node:fs';
import { messageOf } from '#proto/base/errors.ts';
import { lastErrno } from '../../core/linux/c-library.ts';
import type { TunnelConfig, TunnelNetwork } from './config.ts';
import { native } from './native.ts';
import { Opener } from './opener.ts';
import { DATAGRAM, datagramLabel, FRAME, MEMORY_BYTES } from './packet-format.ts';
import type { Source } from './poller.ts';
import { labelsInUse, type ReplayMemory } from './replay-memory.ts';
import { Sealer } from './sealer.ts';
import { type NetworkKeys, PeerSessions, type SessionsModules } from './sessions.ts';
import { openTap } from './tap.ts';
import { BatchSocket, socketAddress } from './udp.ts';

/** Packets that are read from one descriptor before the next descriptor is served. */
const TURN_PACKETS = 8;
const ETHERTYPE = { ipv4: 0x0800, ipv6: 0x86dd } as const;
/** Error of a TAP device that was deleted. */
const EBADFD = 77;

interface Peer {
  readonly ip: string;
  /** `struct sockaddr_in`. */
  readonly address: Buffer;
  /** Source MAC address of frames from this peer. */
  readonly mac: Buffer;
}

/** An open TAP device. `links` has the peers that it has exchanged packets with, by IPv4 address. */
interface OpenNetwork {
  readonly wanted: TunnelNetwork;
  readonly tap: number;
  keys: NetworkKeys;
  readonly links: Map<number, Link>;
}

interface Link {
  readonly sessions: PeerSessions;
  /** Writes a received frame to the TAP device. */
  readonly write: (length: number) => void;
}

export interface TunnelModules extends SessionsModules {
  readonly memory: ReplayMemory;
}

/** Moves packets between the TAP devices of encrypted networks and the other nodes. */
export class Tunnel implements Disposable {
  /** Replaced by a new array at each change, so that the main loop notices it by identity. */
  sources: readonly Source[] = [];
  readonly #sealer = new Sealer();
  readonly #opener = new Opener();
  readonly #networks = new Map<number, OpenNetwork>();
  #peers = new Map<number, Peer>();
  #socket: BatchSocket | undefined;
  #bound = '';
  #local = '';
  /** The labels (key id and VXLAN id) for which the replay memory was last pruned, as text to compare. */
  #labels = '';
  #config: TunnelConfig | undefined;
  readonly #modules: TunnelModules;

  constructor(modules: TunnelModules) {
    this.#modules = modules;
  }

  /** Applies a configuration. Existing devices, sessions and their packets are kept. Returns problems by VXLAN id. */
  configure(config: TunnelConfig): Record<number, string> {
    this.#config = config;
    const failures: Record<number, string> = {};
    try {
      this.#bind(config);
    } catch (error) {
      failures[0] = `cannot receive packets at ${config.local}:${config.port}/udp: ${messageOf(error)}`;
    }
    this.#setPeers(config);
    const wanted = new Map(config.networks.map((network) => [network.vni, network]));
    for (const [vni, { wanted: old }] of this.#networks) {
      const now = wanted.get(vni);
      if (now?.netns !== old.netns || now.device !== old.device) this.#close(vni);
    }
    for (const network of config.networks) {
      try {
        this.#open(network);
      } catch (error) {
        failures[network.vni] = messageOf(error);
      }
    }
    this.#forgetKeys(config);
    this.#listSources();
    return failures;
  }

  #forgetKeys({ networks }: TunnelConfig): void {
    const labels = networks.flatMap(({ vni, keys }) => keys.map(({ id }) => datagramLabel(id, vni)));
    if (labels.join() === this.#labels) return;
    this.#labels = labels.join();
    this.#modules.memory.retain(labelsInUse(networks));
  }

  /** Whether a device or the socket could not be opened, or was deleted. */
  get isIncomplete(): boolean {
    return this.#socket === undefined || this.#networks.size < (this.#config?.networks.length ?? 0);
  }

  /** Tries again to open a missing socket or device. The daemon recreates deleted devices. */
  retry(): void {
    if (this.#config !== undefined) this.configure(this.#config);
  }

  #listSources(): void {
    const socket = this.#socket;
    const receiving = socket && { descriptor: socket.descriptor, serve: () => this.#receiveSome(socket) };
    const taps = [...this.#networks.values()].map((network) => ({
      descriptor: network.tap,
      serve: () => this.#sendSome(network),
    }));
    this.sources = receiving === undefined ? taps : [receiving, ...taps];
  }

  [Symbol.dispose](): void {
    for (const vni of [...this.#networks.keys()]) this.#close(vni);
    this.#socket?.[Symbol.dispose]();
    this.#socket = undefined;
  }

  #bind({ local, source = local, port }: TunnelConfig): void {
    const wanted = `${source}:${port}`;
    if (this.#bound === wanted) return;
    this.#socket?.[Symbol.dispose]();
    this.#socket = undefined;
    this.#bound = '';
    this.#socket = new BatchSocket(socketAddress(source, port), this.#sealer.out, this.#opener.in);
    this.#bound = wanted;
  }

  #setPeers({ local, port, peers }: TunnelConfig): void {
    const before = this.#peers;
    this.#peers = new Map(
      peers.map((ip) => {
        const address = socketAddress(ip, port);
        return [address.readUInt32BE(4), { ip, address, mac: macOf(address) }];
      }),
    );
    const gone = [...before.keys()].filter((number) => local !== this.#local || !this.#peers.has(number));
    this.#local = local;
    for (const { links } of this.#networks.values())
      for (const number of gone) {
        links.get(number)?.sessions[Symbol.dispose]();
        links.delete(number);
      }
  }

  #open(wanted: TunnelNetwork): void {
    const keys = {
      vni: wanted.vni,
      secrets: new Map(wanted.keys.map(({ id, secret }) => [id, Buffer.from(secret, 'base64')])),
      sendingKey: wanted.sendingKey,
    };
    const known = this.#networks.get(wanted.vni);
    if (known !== undefined) {
      known.keys = keys;
      for (const { sessions } of known.links.values()) sessions.changeKeys(keys);
      return;
    }
    const tap = openTap(wanted.netns, wanted.device);
    this.#networks.set(wanted.vni, { wanted, tap, keys, links: new Map() });
  }

  #close(vni: number): void {
    const network = this.#networks.get(vni);
    if (network === undefined) return;
    this.#networks.delete(vni);
    closeSync(network.tap);
    for (const { sessions } of network.links.values()) sessions[Symbol.dispose]();
  }

  #linkTo({ links, tap, keys }: OpenNetwork, number: number, peer: Peer): Link {
    const known = links.get(number);
    if (known !== undefined) return known;
    const { frame } = this.#opener;
    const own = macOf(socketAddress(this.#local, 0));
    const write = (length: number): void => {
      own.copy(frame.bytes, FRAME.ethernet);
      peer.mac.copy(frame.bytes, FRAME.ethernet + own.length);
      const isIpv6 = frame.bytes.readUInt8(FRAME.packet) >> 4 === 6;
      frame.bytes.writeUInt16BE(isIpv6 ? ETHERTYPE.ipv6 : ETHERTYPE.ipv4, FRAME.packet - 2);
      native.write(tap, frame.address, length);
    };
    const link = { sessions: new PeerSessions(this.#local, peer.ip, keys, this.#modules), write };
    links.set(number, link);
    return link;
  }

  #sendSome(network: OpenNetwork): void {
    // The network may have been closed earlier in this poll round, and its descriptor reused by another network.
    if (this.#networks.get(network.wanted.vni) !== network) return;
    const { frame } = this.#sealer;
    for (let packets = 0; packets < TURN_PACKETS; packets++) {
      const length = Number(native.read(network.tap, frame.address, MEMORY_BYTES));
      if (length >= 0) {
        this.#send(network, length);
        continue;
      }
      if (lastErrno() !== EBADFD) return;
      this.#close(network.wanted.vni);
      return this.#listSources();
    }
  }

  /** Sends a frame to the node in its destination MAC address; multicast and broadcast frames are dropped. */
  #send(network: OpenNetwork, length: number): void {
    const { bytes } = this.#sealer.frame;
    const socket = this.#socket;
    if (length <= FRAME.packet || bytes.readUInt16BE(FRAME.ethernet) !== NODE_MAC) return;
    const number = bytes.readUInt32BE(FRAME.ethernet + 2);
    const peer = this.#peers.get(number);
    if (peer === undefined || socket === undefined) return;
    const session = this.#linkTo(network, number, peer).sessions.sending();
    if (session === undefined) return;
    this.#sealer.seal(session, length, (total, size) => socket.send(peer.address, total, size));
  }

  #receiveSome(socket: BatchSocket): void {
    for (let batches = 0; batches < TURN_PACKETS; batches++) {
      const batch = socket.receive();
      if (batch === undefined) return;
      const peer = this.#peers.get(batch.from);
      if (peer === undefined) continue;
      for (let at = 0; at < batch.length; at += batch.size)
        this.#receive(batch.from, peer, at, Math.min(batch.size, batch.length - at));
      this.#opener.flush();
    }
  }

  #receive(number: number, peer: Peer, at: number, length: number): void {
    if (length < DATAGRAM.content) return;
    const network = this.#networks.get(this.#opener.in.bytes.readUInt32BE(at) & 0xffffff);
    if (network === undefined) return;
    const { sessions, write } = this.#linkTo(network, number, peer);
    this.#opener.open(sessions, at, length, write);
  }
}

/** First two bytes of the MAC address of every node (proto/types/mesh.ts). */
const NODE_MAC = 0x025a;

/** Returns the MAC address of the node with this `struct sockaddr_in`. */
function macOf(address: Buffer): Buffer {
  const mac = Buffer.alloc(6);
  mac.writeUInt16BE(NODE_MAC);
  address.copy(mac, 2, 4, 8);
  return mac;
}
