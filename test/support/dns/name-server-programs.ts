/* How Knot and BIND are started. Neither recurses, sends notifications or contacts root servers. */

interface Setup {
  readonly folder: string;
  readonly address: string;
  readonly port: number;
  readonly zones: readonly string[];
  readonly lockedZones: readonly string[];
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

function knotConfig({ folder, address, port, zones, lockedZones }: Setup): string {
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
    update-type: [A, AAAA, TXT, CNAME, NS, MX]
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

function bindConfig({ folder, address, port, zones, lockedZones }: Setup): string {
  const policy = 'update-policy { grant shoal zonesub A AAAA TXT CNAME NS MX; };';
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
