import type {
  ClusterRefusal,
  LabelSuggestion,
  PeerView,
  Refusal,
  RefusalsView,
  RuleCheck,
} from '../api/network.ts';
import { shortName } from '../types/stacks.ts';

/* The wording of refusals and checks of network rules. The console loads it, so it cannot import the parsers of labels. */

export const RULE_LABELS = { to: 'shoal.network.allow-to', from: 'shoal.network.allow-from' } as const;

export function peerText({ Service, HostNames, Address }: PeerView): string {
  return Service ?? HostNames?.join(', ') ?? Address;
}

/** Returns the same text for the refusals that are listed as one. */
export function refusalKey({ Service, Direction, Peer, Protocol, Port, Passed }: Refusal): string {
  return [Service, Direction, Peer.Service === undefined, peerText(Peer), Protocol, Port, Passed].join(' ');
}

/** Returns a server with its port, as an entry names it. */
export function serverText(name: string, protocol: string, port: number | undefined): string {
  if (port === undefined) return `${name} (${protocol})`;
  return `${name.includes(':') ? `[${name}]` : name}:${port}${protocol === 'tcp' ? '' : `/${protocol}`}`;
}

export function endsOf({ Service, Direction, Peer, Protocol, Port }: Refusal): {
  client: string;
  server: string;
} {
  const [client, server] = Direction === 'to' ? [Service, peerText(Peer)] : [peerText(Peer), Service];
  return { client, server: serverText(server, Protocol, Port) };
}

export function ruleText({ Service, Direction }: Refusal): string {
  return `allow-${Direction} of ${Service}`;
}

export function resultText({ Passed, AllowedNow }: ClusterRefusal): string {
  return (Passed ? 'recorded' : 'refused') + (AllowedNow ? ', now allowed' : '');
}

/** Returns a sentence for each reason why the list may lack refusals. */
export function refusalGaps({ Missing, Incomplete }: RefusalsView): string[] {
  return [
    ...Missing.map((each) => `the refusals of node ${each.Node} are missing: ${each.Error}`),
    ...Incomplete.map((node) => `node ${node} had more kinds of refusals than it keeps, so some are missing`),
  ];
}

/** Returns the lines of a Compose file with the suggested labels. Each stack is a YAML document. */
export function suggestionLines(suggestions: readonly LabelSuggestion[]): string[] {
  const stacks = Map.groupBy(suggestions, ({ Stack }) => Stack);
  return [...stacks].flatMap(([stack, ofStack], at) => [
    ...(at > 0 ? ['---'] : []),
    stack === undefined
      ? '# outside stacks: set them with "shoal service update --label-add"'
      : `# stack ${stack}`,
    'services:',
    ...[...Map.groupBy(ofStack, ({ Service }) => Service)].flatMap(([service, labels]) => [
      `  ${stack === undefined ? service : shortName(stack, service)}:`,
      '    labels:',
      ...labels.flatMap(labelLines).map((line) => `      ${line}`),
    ]),
  ]);
}

function labelLines({ Label, Value, Wider, Uncovered }: LabelSuggestion): string[] {
  return [
    ...(Wider.length > 0 ? [`# allows more than was seen: ${Wider.join(', ')}`] : []),
    ...(Uncovered.length > 0 ? [`# does not cover: ${Uncovered.join(', ')}`] : []),
    `${Label}: ${JSON.stringify(Value)}`,
  ];
}

export function ruleCheckText({ Service, Label, Verdict, Entry }: RuleCheck): string {
  const texts: Record<RuleCheck['Verdict'], string> = {
    'no-label': `${Service} has no label ${Label}, so it allows this`,
    'own-service': `${Label} of ${Service} always allows the service's own tasks`,
    entry: `${Label} of ${Service} allows this by the entry "${Entry}"`,
    refused: `${Label} of ${Service} has no entry for this`,
    recorded: `${Label} of ${Service} has no entry for this, but shoal.network.enforce is false`,
  };
  return texts[Verdict];
}
