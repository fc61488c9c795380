import { h } from 'preact';
import { type Prepared, prepared } from '#proto/api/client.ts';
import type { NodeJson } from '#proto/api/docker.ts';
import { DRAIN_LABELS } from '#proto/types/drain.ts';
import { request, send } from '../../client/api.ts';
import { followDrain } from '../../client/following.ts';
import { commandLine } from '../../model/format.ts';
import { availabilityCommand, joinCommand, joinTokenCommand } from '../../model/node/commands.ts';
import { type Availability, summaryOf } from '../../model/node/node.ts';
import { type Action, ActionButton } from '../../parts/action.ts';
import { Command } from '../../parts/command.ts';
import { Field } from '../../parts/field.ts';
import { followed } from '../../parts/followed.ts';
import { type Content, html } from '../../parts/html.ts';
import type { IconName } from '../../parts/icon.ts';
import { planOf } from '../../parts/plan.ts';
import { Notice } from '../../parts/states.ts';

interface Change {
  readonly to: Availability;
  readonly verb: string;
  readonly icon: IconName;
  /** For the node. The forecast tells what happens to tasks. */
  readonly effect: string;
  /** Follows the node's name. A drain has none, because it takes time. */
  readonly result?: string;
}

const CHANGES: readonly Change[] = [
  {
    ...{ to: 'active', verb: 'Activate', icon: 'play' },
    effect: 'The node gets new tasks again.',
    result: 'is active.',
  },
  {
    ...{ to: 'pause', verb: 'Pause', icon: 'pause' },
    effect: 'The node gets no new tasks.',
    result: 'is paused.',
  },
  {
    ...{ to: 'drain', verb: 'Drain', icon: 'leave' },
    effect: 'Its tasks leave, with their volumes. A task keeps running there until another node can take it.',
  },
];

/** `ref` names the node in commands. */
export function availabilityButtons(node: NodeJson, ref: string): Content {
  return CHANGES.filter(({ to }) => to !== node.Spec.Availability).map((change) => {
    const action = (): Action => availabilityAction(node, ref, change);
    return h(ActionButton, {
      key: change.to,
      label: change.verb,
      icon: change.icon,
      right: 'administer',
      action,
    });
  });
}

function availabilityAction(node: NodeJson, ref: string, { to, verb, effect, result }: Change): Action {
  const { name } = summaryOf(node);
  return {
    title: `${verb} ${name}`,
    confirm: verb,
    isDangerous: to === 'drain',
    initial: {},
    command: () => availabilityCommand(ref, to),
    plan: async (_, signal) => planOf([await updateOf(node.ID, to)], signal, { own: [effect] }),
    run: async () => {
      await send(await updateOf(node.ID, to));
      return result === undefined ? followed(followDrain(node.ID, name)) : `${name} ${result}`;
    },
  };
}

/** Reads the node again: an update needs its newest version, and must keep labels that were set meanwhile. */
async function updateOf(id: string, Availability: Availability): Promise<Prepared> {
  const { Spec, Version } = await request('GET /nodes/{id}', { id });
  return prepared('POST /nodes/{id}/update', {
    id,
    query: { version: Version.Index },
    body: {
      ...Spec,
      Availability,
      Labels: { ...Spec.Labels, ...(Availability === 'drain' && DRAIN_LABELS) },
    },
  });
}

interface Join {
  readonly role: string;
}

const JOIN: Action<Join> = {
  title: 'Add a node',
  confirm: 'Show the command',
  initial: { role: 'worker' },
  fields: ({ role }, set) =>
    h(Field, {
      label: 'Role',
      value: role,
      options: ['worker', 'manager'],
      onChange: (role) => set({ role }),
    }),
  command: ({ role }) => joinTokenCommand(role),
  plan: ({ role }) => html`
    <p>You get the command with which a machine joins as a ${role}. Nothing changes until you run it there.</p>
    ${role === 'manager' && h(Notice, { tone: 'warning' }, 'A manager has all secrets and all rights. Keep the number of managers odd.')}`,
  run: ({ role }) => joinHint(role),
};

export function joinButton(): Content {
  return h(ActionButton<Join>, {
    label: 'Add a node',
    icon: 'plus',
    right: 'administer',
    action: () => JOIN,
  });
}

async function joinHint(role: string): Promise<Content> {
  const filters = { role: ['manager'] };
  const [{ JoinTokens }, managers] = await Promise.all([
    request('GET /swarm'),
    request('GET /nodes', { query: { filters } }),
  ]);
  const address = managers.find(({ ManagerStatus }) => ManagerStatus?.Leader)?.ManagerStatus?.Addr;
  if (address === undefined) throw new Error('the cluster has no leader, so no node can join now');
  const token = role === 'manager' ? JoinTokens.Manager : JoinTokens.Worker;
  return html`
    <p>Install Shoal on the machine, and run this there as root:</p>
    ${h(Command, { text: commandLine(joinCommand(token, address)) })}
    <p class="muted">Keep the token secret: with it, anyone who reaches this address can add a ${role}.</p>`;
}
