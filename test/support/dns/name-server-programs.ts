/* How Knot and BIND are started. Neither recurses, sends notifications or contacts root servers. */

/** Limits the key to these types, at and below a domain. */
export interface Grant {
  readonly domain: string;
  readonly types: readonly string[];
}

const TYPES = ['A', 'AAAA', 'TXT', 'CNAME', 'NS', 'MX'];

interface Setup {
  readonly folder: string;
  readonly address: string;
  readonly port: number;
  readonly zones: readonly string[];
  readonly lockedZones: readonly string[];
  readonly grant?: Grant;
}

export const PROGRAMS = {
  knot: {
    path: 'knotd',
    args: [],
    keygen: (algorithm: string) => ['keymgr', '-t', 'shoal', algorithm] as const,
    config: knotConfig,
  },
  bind: {
    path: 'named',
    args: ['-g', '-4', '-n', '1'],
    keygen: (algorithm: string) => ['tsig-keygen', '-a', algorithm, 'shoal'] as const,
    config: bindConfig,
  },
};

function knotConfig({ folder, address, port, zones, lockedZones, grant }: Setup): string {
  return `
server:
  rundir: ${folder}
  listen: ${address}@${port}
  udp-workers: 1
  tcp-workers: 1
  background-workers: 1
log:
  - target: stderr
    any: info
database:
  storage: ${folder}
acl:
  - id: shoal
    key: shoal
    action: update
    update-type: [${(grant?.types ?? TYPES).join(', ')}]
${grant ? `    update-owner: name\n    update-owner-name: ${grant.domain}.` : ''}
template:
  - id: default
    storage: ${folder}
    zonefile-sync: -1
    journal-content: none
zone:
${zones.map((zone) => `  - domain: ${zone}\n    acl: shoal`).join('\n')}
${lockedZones.map((zone) => `  - domain: ${zone}`).join('\n')}
`;
}

function bindConfig({ folder, address, port, zones, lockedZones, grant }: Setup): string {
  const names = grant ? `subdomain ${grant.domain}.` : 'zonesub';
  const policy = `update-policy { grant shoal ${names} ${(grant?.types ?? TYPES).join(' ')}; };`;
  const zoneOf = (zone: string): string =>
    `zone "${zone}" { type primary; file "${zone}.zone"; ${zones.includes(zone) ? policy : ''} };`;
  return `
options {
  directory "${folder}";
  pid-file none;
  session-keyfile none;
  listen-on port ${port} { ${address}; };
  listen-on-v6 { none; };
  recursion no;
  dnssec-validation no;
  notify no;
};
controls { };
${[...zones, ...lockedZones].map(zoneOf).join('\n')}
`;
}
