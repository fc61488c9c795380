import { hash, hkdfSync } from 'node:crypto';
import type { NetworkKey } from '#proto/types/encryption.ts';

/*
 * Objects of the kernel's IPsec (ESP in transport mode), in the syntax of `ip xfrm`. A policy selects the packets to
 * encrypt; a state holds a key. The kernel drops packets that match a policy but have no state.
 */

/** The inputs from which the ESP policies and states of a node are computed. */
export interface EspFacts {
  readonly local: EspNode;
  readonly peers: readonly EspNode[];
  /** UDP port whose packets are encrypted. */
  readonly port: number;
  /** The `reqid` that marks the policies and states of this daemon. */
  readonly owner: number;
  /** The previous, the current and the next key. */
  readonly keys: readonly NetworkKey[];
}

interface EspNode {
  readonly address: string;
  readonly meshIndex: number;
  /** Random id from which keys are derived. The node changes it to avoid reusing a key and counter. Absent without ESP. */
  readonly session?: string;
}

/** A key for one direction between two nodes. */
export interface EspState {
  /** `src A dst B proto esp spi 0x…`: identifies the state. */
  readonly id: string;
  /** In hexadecimal. */
  readonly key: string;
  /** Only for outbound states: the name of the network key and the address of the receiver. */
  readonly use?: string;
}

export interface EspObjects {
  readonly states: readonly EspState[];
  /** By id: `src A/32 dst B/32 proto 17 dport PORT dir out`. */
  readonly policies: ReadonlyMap<string, string>;
}

/** Returns the wanted policies and states. Without a key or a session there are no states, so all packets are dropped. */
export function espObjects(facts: EspFacts): EspObjects {
  const { local, peers, keys, port, owner } = facts;
  const policies = new Map<string, string>();
  const states = peers.flatMap((peer) => {
    const [, current] = keys;
    const spi = current && local.session ? ` spi ${spiOf(local, current)}` : '';
    policies.set(policyId(local, peer, port, 'out'), template(local, peer, owner, spi));
    policies.set(policyId(peer, local, port, 'in'), template(peer, local, owner, ''));
    // Outbound, the previous key stays for packets still being encrypted. Inbound, peers may already use the next key.
    const sending = keys.slice(0, 2).flatMap((key) => stateOf(local, peer, key, true));
    return [...keys.flatMap((key) => stateOf(peer, local, key, false)), ...sending];
  });
  return { states, policies };
}

function policyId(from: EspNode, to: EspNode, port: number, direction: 'in' | 'out'): string {
  return `src ${from.address}/32 dst ${to.address}/32 proto 17 dport ${port} dir ${direction}`;
}

function template(from: EspNode, to: EspNode, owner: number, spi: string): string {
  return `priority 100 tmpl src ${from.address} dst ${to.address} proto esp${spi} reqid ${owner} mode transport`;
}

const KEY_BYTES = 16;
const SALT_BYTES = 4;

/** Keys are derived per direction and session, because each state counts packets from 1 and a nonce must not repeat. */
function stateOf(from: EspNode, to: EspNode, key: NetworkKey, sends: boolean): EspState[] {
  if (from.session === undefined) return [];
  const id = `src ${from.address} dst ${to.address} proto esp spi ${spiOf(from, key)}`;
  const secret = Buffer.from(key.secret, 'base64');
  const derived = hkdfSync('sha256', secret, from.session, `shoal ${id}`, KEY_BYTES + SALT_BYTES);
  const use = sends ? { use: `${nameOfKey(key)} ${to.address}` } : {};
  return [{ id, key: `0x${Buffer.from(derived).toString('hex')}`, ...use }];
}

/** Returns a short name for a key that does not reveal it. */
export function nameOfKey({ secret }: NetworkKey): string {
  return hash('sha256', secret).slice(0, 16);
}

/**
 * Returns the SPI, by which the receiver finds a state: the sender's mesh index (12 bits), the key id (8 bits), and the
 * start of the sender's session id (12 bits).
 */
function spiOf({ meshIndex, session = '' }: EspNode, { id }: NetworkKey): string {
  const tag = Number.parseInt(session.slice(0, 3), 16) || 0;
  return `0x${(meshIndex * 2 ** 20 + id * 2 ** 12 + tag).toString(16).padStart(8, '0')}`;
}

/** Parses the output of `ip xfrm state list`. */
export function parseStates(text: string): Pick<EspState, 'id' | 'key'>[] {
  return blocksOf(text).flatMap((block) => {
    const [, from, to] = /^src (\S+) dst (\S+)/.exec(block) ?? [];
    const [, spi = ''] = /proto esp spi (0x[0-9a-f]+)/.exec(block) ?? [];
    const [, key = ''] = /aead \S+ (0x[0-9a-f]+) /.exec(block) ?? [];
    return spi === '' ? [] : [{ id: `src ${from} dst ${to} proto esp spi ${spi}`, key }];
  });
}

/** Returns the ids of this daemon's policies in the output of `ip xfrm policy list`. */
export function parsePolicies(text: string, owner: number): string[] {
  return blocksOf(text).flatMap((block) => {
    const [, from, to, port] = /^src (\S+) dst (\S+) proto (?:udp|17) dport (\d+)/.exec(block) ?? [];
    const [, direction] = /dir (in|out)/.exec(block) ?? [];
    const isOwn = new RegExp(`reqid ${owner}\\b`).test(block);
    return port && direction && isOwn
      ? [`src ${from} dst ${to} proto 17 dport ${port} dir ${direction}`]
      : [];
  });
}

/** Each object begins with a line that is not indented. */
function blocksOf(text: string): string[] {
  return text.split(/\n(?=\S)/).map((block) => block.trim());
}

/**
 * Returns the commands that change the kernel's objects into the wanted ones without losing a packet: new keys first, then
 * policies that use them, then old objects.
 */
export function espCommands(
  wanted: EspObjects,
  found: { readonly states: readonly Pick<EspState, 'id' | 'key'>[]; readonly policies: readonly string[] },
  owner: number,
): string[] {
  const keys = new Map(found.states.map(({ id, key }) => [id, key]));
  const ids = new Set(wanted.states.map(({ id }) => id));
  const replaced = wanted.states.filter(({ id, key }) => keys.has(id) && keys.get(id) !== key);
  const missing = wanted.states.filter(({ id, key }) => keys.get(id) !== key);
  return [
    ...replaced.map(({ id }) => `xfrm state delete ${id}`),
    ...missing.map(({ id, key }) => `xfrm state add ${id} ${stateText(key, owner)}`),
    ...[...wanted.policies].map(([id, text]) => `xfrm policy update ${id} ${text}`),
    ...found.states.filter(({ id }) => !ids.has(id)).map(({ id }) => `xfrm state delete ${id}`),
    ...found.policies.filter((id) => !wanted.policies.has(id)).map((id) => `xfrm policy delete ${id}`),
  ];
}

function stateText(key: string, owner: number): string {
  return `reqid ${owner} mode transport replay-window 0 aead rfc4106(gcm(aes)) ${key} 128 flag esn replay-window 128`;
}
